/**
 * npm test: every suite, with progress, then what failed, ending with exactly one line "N passed, N failed, N skipped". Todo tests and Rust's ignored
 * ones count as skipped.
 *
 *   npm test [-- SUITE|PATH...]
 *
 * The default suites are native, unit, sim, mutants, conformance and chaos. The suites long and fast run only when they are named.
 * A PATH is handed to `bun test`. test/README.md describes the suites.
 *
 * Also writes the line to build/test/summary.txt, which .ci/run adds up.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { S3_SERVERS } from "../test/support/s3-servers.ts";
import { addCounts, type Counts, formatCounts, noTests, parseCargoOutput, parseJunit } from "./lib/counts.ts";
import { bunFailures, cargoFailures } from "./lib/failures.ts";
import { listFastTests } from "./lib/fast-tests.ts";
import { localBinary, repositoryRoot, runMain, ScriptFailure } from "./lib/process.ts";

interface Suite {
  readonly name: string;
  /** Test files that run at once. */
  readonly lanes: number;
  /** It needs the processor all the time. It runs at a low priority beside the suites that wait for processes and timers. */
  readonly isComputing: boolean;
  /** Options of `bun test` and its paths. Undefined: the addon's tests. */
  readonly listArguments: (() => readonly string[]) | undefined;
}

const SUITES: readonly Suite[] = [
  { name: "fast", lanes: 2, isComputing: true, listArguments: () => listFastTests(repositoryRoot) },
  { name: "native", lanes: 2, isComputing: true, listArguments: undefined },
  { name: "unit", lanes: 2, isComputing: true, listArguments: () => ["./test/unit"] },
  // A simulation leaves nothing behind, and is much faster with the code that the one before it has compiled.
  { name: "sim", lanes: 2, isComputing: true, listArguments: () => ["--no-isolate", "./test/sim"] },
  { name: "mutants", lanes: 2, isComputing: true, listArguments: () => ["./test/mutants"] },
  { name: "chaos", lanes: 3, isComputing: false, listArguments: () => ["./test/chaos"] },
  { name: "conformance", lanes: 3, isComputing: false, listArguments: () => ["./test/conformance"] },
  { name: "long", lanes: 2, isComputing: false, listArguments: () => ["./test/long"] },
];

const SUITES_WITH_S3 = ["chaos", "conformance", "long"];

/** Default limit of one test. It is generous because the machine may be busy, and only ends a hang. */
const TIMEOUT_MS = 300_000;

/** Apache Kafka and its tools live for seconds in a test, which is too short for the JVM's second compiler to pay off. */
const QUICK_JAVA = { TEST_JVM_OPTS: "-XX:TieredStopAtLevel=1" };

interface Outcome {
  readonly counts: Counts;
  readonly exitCode: number;
  /** What was printed of each failed test. */
  readonly failures: readonly string[];
}

/** Runs a program, and answers what it wrote. The output of a program in the background is shown when it has ended. */
function runProgram(command: readonly string[], cwd: string, isBackground: boolean): Promise<{ output: string; exitCode: number }> {
  const [program = "", ...args] = isBackground ? ["nice", "-n", "10", ...command] : command;
  const child = spawn(program, args, { cwd, env: { ...QUICK_JAVA, ...process.env }, stdio: ["ignore", "pipe", "pipe"] });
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
    const { output, exitCode } = await runProgram(["cargo", "test", `-j${lanes}`], join(repositoryRoot, "native"), isBackground);
    return { counts: parseCargoOutput(output), exitCode, failures: cargoFailures(output) };
  }
  const junit = join("build", "test", `${name}.xml`);
  rmSync(junit, { force: true });
  const options = [`--timeout=${TIMEOUT_MS}`, `--parallel=${lanes}`, "--reporter=junit", `--reporter-outfile=${junit}`];
  const { output, exitCode } = await runProgram([localBinary("bun"), "test", ...options, ...listArguments()], repositoryRoot, isBackground);
  const counts = existsSync(junit) ? parseJunit(readFileSync(junit, "utf8")) : { ...noTests, failed: 1 };
  return { counts, exitCode, failures: existsSync(junit) ? bunFailures(output) : [`bun test ended without ${junit} (exit ${exitCode})`] };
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

function chooseSuites(args: readonly string[]): readonly Suite[] {
  if (args.length === 0) return SUITES.filter(({ name }) => name !== "fast" && name !== "long");
  const paths = args.filter((arg) => !SUITES.some(({ name }) => name === arg));
  const named = SUITES.filter(({ name }) => args.includes(name));
  return paths.length === 0 ? named : [...named, { name: "paths", lanes: 2, isComputing: false, listArguments: () => paths }];
}

await runMain(async () => {
  mkdirSync("build/test", { recursive: true });
  const suites = chooseSuites(process.argv.slice(2));
  if (suites.some(({ name }) => SUITES_WITH_S3.includes(name))) await buildS3Servers();
  const waiting = suites.filter(({ isComputing }) => !isComputing);
  const computing = suites.filter(({ isComputing }) => isComputing);
  const outcomes = (await Promise.all([runInTurn(computing, waiting.length > 0), runInTurn(waiting, false)])).flat();
  const failures = outcomes.flatMap((outcome) => outcome.failures);
  if (failures.length > 0) console.error(`--- what failed\n${failures.join("\n\n")}`);
  const total = outcomes.reduce((sum, { counts }) => addCounts(sum, counts), noTests);
  const line = formatCounts(total);
  writeFileSync("build/test/summary.txt", `${line}\n`);
  console.log(line);
  return total.failed > 0 || total.passed === 0 || outcomes.some(({ exitCode }) => exitCode !== 0) ? 1 : 0;
});
