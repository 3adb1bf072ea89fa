/**
 * Small rules that neither the formatter nor the linter knows: how long a file may be, that it begins with a header comment, that each
 * module has a README, that no path of somebody's machine is written down, that the console's pages work under a path prefix, that no
 * title of a test has the number of a list's item, that the rules of a topic's name have no second copy, that a handler names the
 * services that it needs, that no signal is made by `AbortSignal.any`, and that tests draw no numbers without a seed.
 */
import { runMain } from "./lib/process.ts";
import { blankComments, type Finding, lineOf, readSourceFiles, report, type SourceFile } from "./lib/source-files.ts";

/** A file is split before it has more lines of code. Comments and empty lines are free, and generated codecs are not counted. */
const fileLineLimit = 600;

const isGenerated = (path: string): boolean => path.startsWith("src/protocol/messages/") || path.includes("/fixtures/");
const isCode = (path: string): boolean => /\.(?:tsx?|css|mjs|rs|go|java|py)$/.test(path);
const isText = (path: string): boolean =>
  isCode(path) || /\.(?:md|html|json|toml|yaml|yml|sh|xml|properties)$/.test(path) || path.startsWith(".ci/") || path === ".gitignore";

/** Home folders, temporary folders with a name in them, and the like: what works on one machine only. */
const machinePath = /(?<![\w.$}~-])\/(?:root|home\/\w+|Users\/\w+|work)\/[\w.-]+/;

/** Ways to give the browser an absolute path that lacks the prefix of `console.url`. A link and the kit's functions add it. */
const unprefixedPath =
  /(?:\b(?:fetch|EventSource|URL|Worker|open|assign|route|location\.replace)\(|State\(.*, |\.href = |\b(?:src|action)=\{?)(?:withQuery\()?(?:["'`]\/|\w+(?<!api|Browser|Return|Object)Url\()|\burl\(["']?\/|location\.(?:origin|pathname)/;
const isPage = (path: string): boolean => /^src\/console\/pages\/(?!kit\/(?:prefix|api|hooks)\.ts$).+\.(?:tsx?|css)$/.test(path);

/** Finds the title in `test("…"`, `describe.each(…)("…"` and wrappers such as `helmTest("…"`, also if it is on the next line. */
const testTitle = /(?:(?<![.\w])(?:test|describe|run|check)\w*(?:\.\w+)?|\wTest|\))\(\s*(["'`])((?:\\.|(?!\1).)*)\1,/g;
/** Labels that mean nothing without a list: "way 11", "issue #7", or a title that begins with "row 3:", "4:" or "M13:". */
const listNumber =
  /\b(?:ways?|issues?|findings?) #?\d|\((?:cases?|rows?|items?) \d|^(?:(?:cases?|rows?|items?) \d+|(?!S3)[A-Z]?\d{1,2})(?:(?:,| and| to)? [A-Z]?\d+)*:(?: |$)/;

function checkTitles({ path, text }: SourceFile): Finding[] {
  return [...text.matchAll(testTitle)]
    .filter((match) => listNumber.test(match[2] ?? ""))
    .map((match) => ({
      path,
      line: text.slice(0, match.index + match[0].length).split("\n").length,
      message: "the title has the number of a list's item; drop it, and state a rule that is clear alone",
    }));
}

const topicNamesPath = "src/config/topics/topic-names.ts";
/** The longest name and the names of the brokers' own topics. An alternative in a regular expression may lack the underscores. */
const topicNameRule = /\b(?:249|_schemas|_*(?:consumer_offsets|transaction_state|share_group_state|cluster_metadata))\b/g;
const mayStateTopicNames = [
  topicNamesPath,
  // It describes the events for the manual, and `telemetry` is below `config`.
  "src/telemetry/events.ts",
  // Its 249 limits the name of a setting.
  "src/console/api/topics/topic-schemas.ts",
];

function checkTopicNames({ path, text }: SourceFile): Finding[] {
  if (!/^src\/.+\.tsx?$/.test(path) || mayStateTopicNames.includes(path) || text.search(topicNameRule) < 0) return [];
  const code = blankComments(text);
  return [...code.matchAll(topicNameRule)].map((match) => ({
    path,
    line: lineOf(code, match.index),
    message: `${match[0]} is written again; import it from ${topicNamesPath}`,
  }));
}

const handlerTables = ["src/api/served-apis.ts", "src/api/own/own-calls.ts"];
/** `ApiServices` as the type of something, but not in `Pick<ApiServices, ...>` or `ApiServices["logger"]`. */
const allServices = /(?:[:=&] |(?<!Pick)<)ApiServices\b(?!\[)/g;

function checkServices({ path, text }: SourceFile): Finding[] {
  if (!path.startsWith("src/") || handlerTables.includes(path)) return [];
  return [...text.matchAll(allServices)].map((match) => ({
    path,
    line: lineOf(text, match.index),
    message: "takes all of ApiServices; name the members that it needs with Pick",
  }));
}

function checkSignals({ path, text }: SourceFile): Finding[] {
  if (!/^src\/.+\.tsx?$/.test(path) || !text.includes("AbortSignal")) return [];
  const code = blankComments(text);
  return [...code.matchAll(/\bAbortSignal\s*\.any\b/g)].map((match) => ({
    path,
    line: lineOf(code, match.index),
    message: "Bun can keep a signal of AbortSignal.any and its listeners for ever; use LinkedController of src/base/waits/",
  }));
}

/** Benchmarks judge nothing. The others choose free ports, search new seeds, or quote such calls to test a rule. */
const mayDrawUnseeded = /^test\/(?:bench\/|support\/(?:ports|testcontainers\/docker-engine)\.ts$|sim\/fresh-seeds\.ts$|unit\/scripts\/)/;
const unseededDraw = /\bMath\.random\(|\b(?:randomInt|readFirstSeed|drawFirstSeed)\(/g;

function checkSeeds({ path, text }: SourceFile): Finding[] {
  if (!/^test\/.+\.(?:tsx?|mjs)$/.test(path) || mayDrawUnseeded.test(path)) return [];
  return [...text.matchAll(unseededDraw)].map((match) => ({
    path,
    line: lineOf(text, match.index),
    message: "draws other numbers in each run or commit; use SeededRandom with a fixed seed",
  }));
}

function countCodeLines(text: string): number {
  return text.split("\n").filter((line) => !/^\s*(?:$|\/\/|\/\*|\*(?:$|[ /]))/.test(line)).length;
}

function checkCode(file: SourceFile): Finding[] {
  const findings: Finding[] = [];
  const lines = countCodeLines(file.text);
  if (lines > fileLineLimit) findings.push({ path: file.path, message: `${lines} lines of code; split it by ${fileLineLimit}` });
  // A unit test mirrors a source file, whose header says what both are about.
  if (file.path.startsWith("test/unit/") && file.path.endsWith(".test.ts")) return findings;
  const start = file.text
    .replace(/^#![^\n]*\n/, "")
    .replace(/^(?:\s*(?:package|import)\s[^\n]*\n)+/, (imports) => (/\.(?:java|go)$/.test(file.path) ? "" : imports))
    .trimStart();
  if (!/^(?:\/\*\*?|\/\/[/!]?|#|""")/.test(start)) {
    findings.push({ path: file.path, line: 1, message: "begins without a header comment (purpose, invariants, neighbours)" });
  }
  return findings;
}

export function checkTidy(files: readonly SourceFile[]): Finding[] {
  const findings: Finding[] = [];
  const paths = new Set(files.map((file) => file.path));
  for (const file of files) {
    if (isGenerated(file.path)) continue;
    if (isCode(file.path)) findings.push(...checkCode(file));
    if (/\.test\.tsx?$/.test(file.path)) findings.push(...checkTitles(file));
    findings.push(...checkTopicNames(file), ...checkServices(file), ...checkSignals(file), ...checkSeeds(file));
    file.text.split("\n").forEach((text, index) => {
      if (machinePath.test(text)) findings.push({ path: file.path, line: index + 1, message: "names a path of one machine" });
      if (isPage(file.path) && unprefixedPath.test(text)) {
        findings.push({
          path: file.path,
          line: index + 1,
          message: "an absolute path fails behind a proxy; use toBrowserUrl, apiUrl or usePath",
        });
      }
    });
  }
  const modules = new Set([...paths].map((path) => /^src\/([^/]+)\//.exec(path)?.[1]).filter((module) => module !== undefined));
  for (const module of modules) {
    if (!paths.has(`src/${module}/README.md`)) findings.push({ path: `src/${module}`, message: "the module has no README.md" });
  }
  return findings;
}

if (import.meta.main) await runMain(() => report("tidy", checkTidy(readSourceFiles(isText))));
