/**
 * npm test: runs suites, with progress, then what failed, ending with exactly one line "N passed, N failed, N skipped". Todo tests and Rust's ignored
 * ones count as skipped.
 *
 *   npm test [-- [SUITE|PATH]... [-t PATTERN] [--no-skips] [--since COMMIT] [--except FILE]... [--shard N/COUNT] [--record-timings]]
 *
 * The default suites are fast and smoke. CI adds rest, which stands for all others except nightly. A PATH is handed to `bun test`.
 * test/README.md describes the suites.
 *
 *   -t PATTERN         only the tests whose title matches. The others count as skipped
 *   --no-skips         a skipped test fails, unless test/allowed-skips.ts lists it
 *   --since COMMIT     of the suite nightly, only the files that watch something which has changed since then
 *   --except FILE      of the files that start processes, not this one. The path begins with test/
 *   --shard N/COUNT    of the files that start processes, only one of COUNT parts, which take about the same time
 *   --record-timings   updates test/timings.json, by which the slowest files begin first
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { ALLOWED_SKIPS } from "../test/allowed-skips.ts";
import { S3_SERVERS } from "../test/support/s3-servers.ts";
import { addCounts, type Counts, formatCounts, noTests, parseCargoOutput } from "./lib/counts.ts";
import { bunFailures, cargoFailures } from "./lib/failures.ts";
import { listTests } from "./lib/fast-tests.ts";
import { type FileTime, listFileTimes, listUnexpectedSkips, parseJunit } from "./lib/junit.ts";
import { listConcerned, readWatches } from "./lib/nightly-tests.ts";
import { localBinary, repositoryRoot, runMain, ScriptFailure, tryCapture } from "./lib/process.ts";
import { BRIEF_SIMULATION_ENVIRONMENT } from "./lib/simulation-environment.ts";
import { parseTestArguments } from "./lib/test-arguments.ts";

const { values: flags, positionals } = parseTestArguments(process.argv.slice(2));
const pattern = flags["test-name-pattern"];

interface Suite {
  readonly name: string;
  /** Test files that run at once. */
  readonly lanes: number;
  /** Options of `bun test` and its paths. Undefined: the addon's tests. */
  readonly listArguments: (() => readonly string[]) | undefined;
}

/** A simulation leaves nothing behind, and is much faster with the code that the one before it has compiled. */
const SHARED_MODULES = "--no-isolate";

/** They need the processor all the time. Beside the others they run one after another, at a low priority. */
const COMPUTING_SUITES: Readonly<Record<string, readonly Suite[]>> = {
  native: [{ name: "native", lanes: 2, listArguments: undefined }],
  fast: divide("fast"),
  slow: divide("slow"),
  unit: [{ name: "unit", lanes: 2, listArguments: () => ["./test/unit"] }],
  sim: [{ name: "sim", lanes: 2, listArguments: () => [SHARED_MODULES, "./test/sim"] }],
  mutants: [{ name: "mutants", lanes: 2, listArguments: () => ["./test/mutants"] }],
};

function divide(speed: "fast" | "slow"): readonly Suite[] {
  return [
    { name: `${speed}-unit`, lanes: 2, listArguments: () => listTests(repositoryRoot, speed, ["unit", "mutants"]) },
    { name: `${speed}-sim`, lanes: 2, listArguments: () => [SHARED_MODULES, ...listTests(repositoryRoot, speed, ["sim"])] },
  ];
}

/** Their tests often wait for processes and timers. Their files share the lanes, and the slowest begin first. */
const WAITING_SUITES = ["smoke", "chaos", "conformance", "long", "nightly"];
const WAITING_LANES = 4;
/** Many nightly files run a whole cluster under load. Four of them on two cores starve the brokers, so that a failover takes a minute. */
const NIGHTLY_LANES = Math.min(WAITING_LANES, availableParallelism() + 1);
const DEFAULT_SUITES = ["fast", "smoke"];
const REST_SUITES = ["native", "slow", "chaos", "conformance", "long"];
/** These files of conformance/ show that the executable serves real clients. They need no S3 server. */
const SMOKE_TESTS = ["kafka/round-trip", "docs/tour", "product/executable"].map((name) => `test/conformance/${name}.test.ts`);
const SLOWEST_SHOWN = 20;

/** Default limit of one test. It is generous because the machine may be busy, and only ends a hang. */
const TIMEOUT_MS = 300_000;
/** At a low priority beside four other files, a test gets as little as a twentieth of a core. */
const BACKGROUND_TIMEOUT_MS = 4 * TIMEOUT_MS;

/** Apache Kafka and its tools live for seconds in a test, which is too short for the JVM's second compiler to pay off. */
const QUICK_JAVA = { TEST_JVM_OPTS: "-XX:TieredStopAtLevel=1" };

interface Outcome {
  readonly counts: Counts;
  readonly exitCode: number;
  /** What was printed of each failed test. */
  readonly failures: readonly string[];
  /** Those that CI does not allow. */
  readonly skips: readonly string[];
  readonly times: readonly FileTime[];
}

/** Runs a program, and answers what it wrote. The output of a program in the background is shown when it has ended. */
function runProgram(
  command: readonly string[],
  cwd: string,
  isBackground: boolean,
  variables = {},
): Promise<{ output: string; exitCode: number }> {
  const [program = "", ...args] = isBackground ? ["nice", "-n", "10", ...command] : command;
  const child = spawn(program, args, { cwd, env: { ...QUICK_JAVA, ...variables, ...process.env }, stdio: ["ignore", "pipe", "pipe"] });
  const chunks: Buffer[] = [];
  const take = (chunk: Buffer): void => {
    chunks.push(chunk);
    if (!isBackground) process.stderr.write(chunk);
  };
  child.stdout.on("data", take);
  child.stderr.on("data", take);
  return new Promise((resolve, reject) => {
    child.on("error", (error) => reject(new ScriptFailure(`cannot run ${program}: ${error.message}`)));
    child.on("close", (code) => {
      const output = Buffer.concat(chunks).toString();
      if (isBackground) process.stderr.write(output);
      resolve({ output, exitCode: code ?? 1 });
    });
  });
}

async function runSuite({ name, lanes, listArguments }: Suite, isBackground: boolean): Promise<Outcome> {
  if (listArguments === undefined) {
    const command = ["cargo", "test", `-j${lanes}`, ...(pattern === undefined ? [] : [pattern])];
    const { output, exitCode } = await runProgram(command, join(repositoryRoot, "native"), isBackground);
    const skips = output.match(/^test .* \.\.\. ignored.*$/gm) ?? [];
    return { counts: parseCargoOutput(output), exitCode, failures: cargoFailures(output), skips, times: [] };
  }
  const junit = join("build", "test", `${name}.xml`);
  rmSync(junit, { force: true });
  const timeoutMs = isBackground ? BACKGROUND_TIMEOUT_MS : TIMEOUT_MS;
  const options = [`--timeout=${timeoutMs}`, `--parallel=${lanes}`, "--reporter=junit", `--reporter-outfile=${junit}`];
  if (pattern !== undefined) options.push(`--test-name-pattern=${pattern}`);
  const args = listArguments();
  const variables = args.includes(SHARED_MODULES) ? BRIEF_SIMULATION_ENVIRONMENT : {};
  const { output, exitCode } = await runProgram([localBinary("bun"), "test", ...options, ...args], repositoryRoot, isBackground, variables);
  if (!existsSync(junit))
    return {
      counts: { ...noTests, failed: 1 },
      exitCode,
      failures: [`bun test ended without ${junit} (exit ${exitCode})`],
      skips: [],
      times: [],
    };
  const xml = readFileSync(junit, "utf8");
  return {
    counts: parseJunit(xml),
    exitCode,
    failures: bunFailures(output),
    skips: listUnexpectedSkips(xml, ALLOWED_SKIPS),
    times: listFileTimes(xml),
  };
}

async function runInTurn(suites: readonly Suite[], isBackground: boolean): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  for (const suite of suites) {
    const startMs = performance.now();
    console.error(`--- ${suite.name}`);
    const outcome = await runSuite(suite, isBackground);
    const { counts, exitCode } = outcome;
    console.error(`--- ${suite.name}: ${formatCounts(counts)} in ${Math.round((performance.now() - startMs) / 1000)} s`);
    if (exitCode !== 0 && counts.failed === 0) console.error(`--- ${suite.name}: ended with exit code ${exitCode} though no test failed`);
    outcomes.push(outcome);
  }
  return outcomes;
}

/** On a new machine that takes minutes, more than a test may. If a build fails, the tests that need the server say so. */
async function buildS3Servers(): Promise<void> {
  if (Bun.which("go") === null) return;
  for (const server of S3_SERVERS)
    await runProgram(["test/support/s3/start-s3.sh", "--server", server, "--install-only"], repositoryRoot, false);
}

function listPaths(suite: string): readonly string[] {
  if (suite === "smoke") return SMOKE_TESTS.map((path) => `./${path}`);
  if (suite !== "nightly" || flags.since === undefined) return [`./test/${suite}`];
  const changed = tryCapture("git", ["diff", "--name-only", "--no-renames", "--merge-base", flags.since, "--"]);
  if (changed === undefined) throw new ScriptFailure(`git cannot compare the checkout with ${flags.since}`);
  const watches = readWatches(repositoryRoot);
  const concerned = listConcerned(watches, changed.split("\n"));
  console.error(`nightly: ${concerned.length} of ${watches.size} files watch something that has changed since ${flags.since}`);
  return concerned;
}

const chosen = positionals.length === 0 ? DEFAULT_SUITES : positionals.flatMap((name) => (name === "rest" ? REST_SUITES : [name]));
const isChosen = (name: string): boolean => chosen.includes(name);

function chooseWaiting(): readonly Suite[] {
  const names = WAITING_SUITES.filter(isChosen);
  const own = chosen.filter((arg) => ![...WAITING_SUITES, ...Object.keys(COMPUTING_SUITES)].includes(arg));
  const paths = [...names.flatMap(listPaths), ...own];
  if (paths.length === 0) return [];
  const options = ["--timings=test/timings.json"];
  if (flags["record-timings"]) options.push("--update-timings");
  if (flags.shard !== undefined) options.push(`--shard=${flags.shard}`);
  const ignored = [...flags.except, ...(positionals.includes("rest") && !isChosen("smoke") ? SMOKE_TESTS : [])];
  options.push(...ignored.map((path) => `--path-ignore-patterns=${path}`));
  const lanes = paths.every((path) => /^(?:\.\/)?test\/nightly\b/.test(path)) ? NIGHTLY_LANES : WAITING_LANES;
  return [{ name: names.join("-") || "paths", lanes, listArguments: () => [...options, ...paths] }];
}

await runMain(async () => {
  if (flags.since !== undefined && !isChosen("nightly")) throw new ScriptFailure("--since needs the suite nightly");
  const unknown = flags.except.find((path) => !path.startsWith("test/") || !path.endsWith(".test.ts") || !existsSync(path));
  if (unknown !== undefined) throw new ScriptFailure(`--except needs a test file whose path begins with test/, and ${unknown} is none`);
  mkdirSync("build/test", { recursive: true });
  const computing = Object.entries(COMPUTING_SUITES).flatMap(([name, suites]) => (isChosen(name) ? suites : []));
  const waiting = chooseWaiting();
  if (flags.shard !== undefined && computing.length > 0) throw new ScriptFailure("--shard divides only the suites that start processes");
  if (flags.except.length > 0 && computing.length > 0) throw new ScriptFailure("--except applies only to the suites that start processes");
  // With --shard, bun test would keep only that part's times.
  if (flags.shard !== undefined && flags["record-timings"]) throw new ScriptFailure("--record-timings does not work with --shard");
  if (WAITING_SUITES.some((name) => name !== "smoke" && isChosen(name))) await buildS3Servers();
  const outcomes = (await Promise.all([runInTurn(computing, waiting.length > 0), runInTurn(waiting, false)])).flat();
  const times = outcomes.flatMap((outcome) => outcome.times).sort((left, right) => right.seconds - left.seconds);
  for (const { file, seconds } of times.slice(0, SLOWEST_SHOWN)) console.error(`slowest: ${seconds.toFixed(0).padStart(4)} s  ${file}`);
  const failures = outcomes.flatMap((outcome) => outcome.failures);
  if (failures.length > 0) console.error(`--- what failed\n${failures.join("\n\n")}`);
  const skips = flags["no-skips"] ? outcomes.flatMap((outcome) => outcome.skips) : [];
  if (skips.length > 0) console.error(`--- skipped, and not in test/allowed-skips.ts\n${skips.join("\n")}`);
  const sum = outcomes.reduce((total, { counts }) => addCounts(total, counts), noTests);
  const total = addCounts(sum, { passed: 0, failed: skips.length, skipped: -skips.length });
  console.log(formatCounts(total));
  // This holds even if the report has changed so that no skip is recognized.
  if (flags["no-skips"] && total.skipped > ALLOWED_SKIPS.length) throw new ScriptFailure("more tests were skipped than are allowed");
  return total.failed > 0 || total.passed === 0 || outcomes.some(({ exitCode }) => exitCode !== 0) ? 1 : 0;
});
