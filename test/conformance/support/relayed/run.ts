/**
 * Runs test files of real clients and admin tools through relays. `relayed-cluster.ts` describes the cluster.
 *
 *   bun test/conformance/support/relayed/run.ts [--brokers-in-zone 1|2] [PATH]...
 *
 * A PATH chooses the files of `files.ts` that begin with it. The output of each file is kept in build/test/relayed/.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { listTestCases, type TestCase } from "../../../../scripts/lib/junit.ts";
import { repositoryRoot, runTool } from "../../../support/tools.ts";
import { RELAYED_FILES, type RelayedFile } from "./files.ts";
import { DIRECT_BYTES, RELAYED_BYTES, type Shape } from "./relayed-cluster.ts";

const LOG_FOLDER = join(repositoryRoot, "build", "test", "relayed");
const TEST_MS = 300_000;
export const FILE_MS = 900_000;
const SHOWN_CHARACTERS = 3000;

async function runFile({ file, titles }: RelayedFile, shape: Shape) {
  const logPath = join(LOG_FOLDER, `${file.replaceAll("/", "-")}-${shape.brokersInZone}-${shape.relay}${titles ? "-part" : ""}`);
  mkdirSync(LOG_FOLDER, { recursive: true });
  rmSync(`${logPath}.xml`, { force: true });
  const options = [`--timeout=${TEST_MS}`, `--preload=${join(import.meta.dir, "preload.ts")}`, ...(titles ? ["-t", titles.source] : [])];
  const { exitCode, stdout, stderr } = await runTool(
    [process.execPath, "test", ...options, "--reporter=junit", `--reporter-outfile=${logPath}.xml`, `./${file}`],
    { cwd: repositoryRoot, environment: { TEST_RELAYED_SHAPE: JSON.stringify(shape) }, timeoutMs: FILE_MS },
  );
  const output = stdout + stderr;
  writeFileSync(`${logPath}.log`, output);
  const all = existsSync(`${logPath}.xml`) ? listTestCases(readFileSync(`${logPath}.xml`, "utf8")) : [];
  // The report lists the tests that were not chosen as skipped.
  return { exitCode, output, tests: all.filter(({ name, outcome }) => outcome !== "skipped" || (titles?.test(name) ?? true)) };
}

/** The lines of a failed comparison that differ from the expected ones. */
const listDifferences = (message: string): string[] => message.split("\n").filter((line) => /^[-+] /.test(line));

function isSameFailure(relayed: TestCase, direct: TestCase | undefined): boolean {
  const differences = listDifferences(relayed.message);
  return differences.length > 0 && Bun.deepEquals(differences, listDifferences(direct?.message ?? ""));
}

function sumBytes(output: string, start: string): number {
  return output.split("\n").reduce((sum, line) => sum + (line.startsWith(start) ? Number(line.slice(start.length)) : 0), 0);
}

/** Prints the file's counts, and returns its problems. */
export async function runRelayed(chosen: RelayedFile, brokersInZone: Shape["brokersInZone"]): Promise<string[]> {
  const { file, expectsOneBroker = false, readsLog = false } = chosen;
  const hasOneLeader = expectsOneBroker || readsLog;
  const beganMs = performance.now();
  const { exitCode, output, tests } = await runFile(chosen, { brokersInZone, relay: "all", hasOneLeader });
  const direct = expectsOneBroker ? (await runFile(chosen, { brokersInZone, relay: "none", hasOneLeader })).tests : [];
  const counts = { passed: 0, same: 0 };
  const problems: string[] = [];
  for (const test of tests) {
    const { title, outcome, message } = test;
    const withoutRelays = direct.find((each) => each.title === title);
    if (outcome === "passed") counts.passed++;
    else if (outcome === "skipped") problems.push(`"${title}" was skipped`);
    else if (isSameFailure(test, withoutRelays)) counts.same++;
    else problems.push(`"${title}" failed, and ${LOG_FOLDER} has the whole output:\n${message.slice(0, SHOWN_CHARACTERS)}`);
  }
  if (tests.length === 0 || exitCode !== Number(tests.some(({ outcome }) => outcome === "failed")))
    problems.push(`it ended with exit code ${exitCode} after ${tests.length} tests:\n${output.slice(-SHOWN_CHARACTERS)}`);
  const [bytes, directBytes] = [sumBytes(output, RELAYED_BYTES), sumBytes(output, DIRECT_BYTES)];
  if (!(bytes > 0)) problems.push("no record went through a relay");
  if (directBytes !== 0) problems.push(`${directBytes} bytes of records crossed zones without a relay`);
  const result = `${counts.passed} passed, ${counts.same} as without relays, ${problems.length} problems, ${bytes} bytes relayed`;
  console.log(`${file}, ${brokersInZone} in the zone: ${result} in ${Math.round((performance.now() - beganMs) / 1000)} s`);
  return problems.map((problem) => `${file}: ${problem}`);
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { "brokers-in-zone": { type: "string" } } });
  const shapes = ([1, 2] as const).filter((shape) => `${shape}` === (values["brokers-in-zone"] ?? `${shape}`));
  const files = RELAYED_FILES.filter(({ file }) => positionals.length === 0 || positionals.some((path) => file.startsWith(path)));
  if (shapes.length === 0 || files.length === 0) throw new Error("the arguments choose no file, or neither 1 nor 2 brokers");
  for (const shape of shapes) {
    for (const file of files) {
      for (const problem of await runRelayed(file, shape)) {
        console.error(`${problem}\n`);
        process.exitCode = 1;
      }
    }
  }
}
