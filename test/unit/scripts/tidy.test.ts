/** The tidy check finds what it is for. */
import { expect, test } from "bun:test";
import { checkTidy } from "../../../scripts/tidy.ts";

const readme = { path: "src/base/README.md", text: "# base\n" };
const messages = (files: { path: string; text: string }[]) => checkTidy(files).map((finding) => finding.message);

test("a clean module gives nothing", () => {
  expect(messages([readme, { path: "src/base/a.ts", text: "/** Header. */\nexport const a = 1;\n" }])).toEqual([]);
});

test("a file that is too long is found", () => {
  const long = { path: "src/base/a.ts", text: `/** Header. */\n${"x();\n".repeat(601)}` };
  expect(messages([readme, long])).toEqual(["601 lines of code; split it by 600"]);
});

test("comments and empty lines never make a file too long", () => {
  const explained = { path: "src/base/a.ts", text: "/**\n * Why.\n *\n */\n// How.\nx();\n\n".repeat(600) };
  expect(messages([readme, explained])).toEqual([]);
});

test("generated codecs are not counted", () => {
  expect(
    messages([
      { path: "src/protocol/README.md", text: "#\n" },
      { path: "src/protocol/messages/x.ts", text: "x();\n".repeat(900) },
    ]),
  ).toEqual([]);
});

test("a missing header comment is found", () => {
  expect(messages([readme, { path: "src/base/a.ts", text: "export const a = 1;\n" }])[0]).toContain("header comment");
  expect(messages([{ path: "test/x/A.java", text: "package a;\n\nimport b.C;\n\n/** Header. */\nclass A {}\n" }])).toEqual([]);
  expect(messages([{ path: "test/x/A.java", text: "import b.C;\n\nclass A {}\n" }])[0]).toContain("header comment");
});

test("a module without a README is found", () => {
  expect(messages([{ path: "src/base/a.ts", text: "/** H. */\n" }])).toEqual(["the module has no README.md"]);
});

test("a path of one machine is found in any text", () => {
  const path = ["", "root", "weir", "x"].join("/");
  expect(messages([{ path: "docs/a.md", text: `see ${path}\n` }])).toEqual(["names a path of one machine"]);
  expect(messages([{ path: "docs/a.md", text: `see $HOME${path} and a${path}\n` }])).toEqual([]);
});

test.each([
  ['fetch("/api/v1/topics")', 1],
  ["new EventSource(`/api/v1/events`)", 1],
  ['location.assign(withQuery("/login"))', 1],
  ["location.replace(topicUrl(name))", 1],
  ['link.href = "/topics"', 1],
  ['<img src="/assets/a.png" />', 1],
  ['location.pathname === "/login"', 1],
  ['location.assign(toBrowserUrl("/login"))', 0],
  ['new EventSource(apiUrl("/events"))', 0],
  ['<a href="/topics">', 0],
])("in a page, %s has %d paths that fail behind a proxy", (line, count) => {
  const page = { path: "src/console/pages/topics/a.tsx", text: `/** Header. */\n${line}\n` };
  expect(messages([{ ...readme, path: "src/console/README.md" }, page])).toHaveLength(count);
});

const findTitleLines = (text: string) => checkTidy([{ path: "test/unit/a.test.ts", text }]).map(({ line }) => line);

test.each([
  "way 11: a write waits",
  "cloud way 22: a write waits",
  "ways 3 and 4: a write waits",
  "a write waits (issue #7)",
  "a write waits (row 3)",
  "finding 12: a write waits",
  "case 7: a write waits",
  "3, 5: a write waits",
  "R1, R2: a write waits",
])("the title '%s' is rejected for its number, however the test is declared", (title) => {
  for (const call of ["test", "describe", "test.each(ALL)", "describe.skipIf(!has())", "helmTest", "testWeir"]) {
    expect(findTitleLines(`${call}("${title}", () => {});\n`)).toEqual([1]);
    expect(findTitleLines(`${call}(\n  \`${title}\`,\n  () => {},\n);\n`)).toEqual([2]);
  }
});

test.each([
  "version 2: a write waits",
  "v5: a write waits",
  "S3: a write waits",
  "404: a write waits",
  "a gateway 2 hops away answers",
  "row 3 of a file is deleted",
])("the title '%s' may keep its number", (title) => {
  expect(findTitleLines(`test("${title}", () => {});\n`)).toEqual([]);
});

test("a second copy of a rule of topic names is found, but not in a comment or a test", () => {
  const check = (code: string, path = "src/base/a.ts") => messages([readme, { path, text: `/** Header. */\n${code}\n` }]);
  const copy = (text: string) => [`${text} is written again; import it from src/config/topics/topic-names.ts`];
  expect(check("const NAME = /^[\\w.-]{1,249}$/;")).toEqual(copy("249"));
  expect(check('const is = name === "__share_group_state";')).toEqual(copy("__share_group_state"));
  expect(check("const is = /^__(consumer_offsets|other)$/.test(name);")).toEqual(copy("consumer_offsets"));
  expect(check('warn("the topic _schemas is missing");')).toEqual(copy("_schemas"));
  expect(check('// It reads `_schemas`.\ncount("weir_registry_schemas", 2490);')).toEqual([]);
  expect(check('const name = "_schemas";', "test/a.ts")).toEqual([]);
});

test("only a table of handlers may take all of ApiServices", () => {
  const apiReadme = { path: "src/api/README.md", text: "# api\n" };
  const check = (code: string, path = "src/api/a.ts") => messages([apiReadme, { path, text: `/** Header. */\n${code}\n` }]);
  const found = ["takes all of ApiServices; name the members that it needs with Pick"];
  expect(check("function plan(services: ApiServices) {}")).toEqual(found);
  expect(check("class A extends BaseHandler<ApiServices, B, C> {}")).toEqual(found);
  expect(check("type Services = ApiServices;")).toEqual(found);
  expect(check('type Services = Pick<ApiServices, "clock">;\nlet logger: ApiServices["logger"];')).toEqual([]);
  expect(check("function create(services: ApiServices) {}", "src/api/served-apis.ts")).toEqual([]);
});

test("AbortSignal.any is found in the source, but not in a comment or a test", () => {
  const check = (code: string, path = "src/base/a.ts") => messages([readme, { path, text: `/** Header. */\n${code}\n` }]);
  expect(check("const signal = AbortSignal.any([a, b]);")).toEqual([expect.stringContaining("use LinkedController")]);
  expect(check("// It replaces AbortSignal.any.\nconst signal = AbortSignal.abort();")).toEqual([]);
  expect(check("const signal = AbortSignal.any([a, b]);", "test/a.ts")).toEqual([]);
});

test("a test draws no numbers without a fixed seed, but a benchmark may", () => {
  const check = (code: string, path = "test/chaos/a.ts") => messages([{ path, text: `/** Header. */\n${code}\n` }]);
  const found = ["draws other numbers in each run or commit; use SeededRandom with a fixed seed"];
  expect(check("const fails = Math.random() < 0.5;")).toEqual(found);
  expect(check("const seed = randomInt(100);")).toEqual(found);
  expect(check("const seed = readFirstSeed();")).toEqual(found);
  expect(check("const fails = new SeededRandom(1).chance(50);")).toEqual([]);
  expect(check("const key = Math.random();", "test/bench/a.ts")).toEqual([]);
});
