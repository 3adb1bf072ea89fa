/**
 * How soon a broker that has just started reaches its speed: its first seconds under load, beside its steady state. Needs Go.
 *
 *   bun test/bench/cold-start.ts [--rows REGEX] [--runs 3] [--seconds 5] [--steady-from 12] [--against EXECUTABLE] [--override KEY=VALUE]...
 *
 * Every run has a new broker. Its steady state is the median of three seconds. With --against, the two executables alternate.
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { readCpuSeconds } from "./process-usage.ts";
import { buildRawLoad, holdRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { alternate } from "./row.ts";
import { weirOptions } from "./servers.ts";
import { formatNumber, summarize } from "./statistics.ts";

const ROWS: readonly (readonly [name: string, load: RawFlags])[] = [
  ["5,000 requests/s of 1 kB", { conns: 4, rate: 5000 }],
  ["full speed, 100 connections, records of 100 bytes", { conns: 100, size: 100 }],
];
const STEADY_SECONDS = 3;
const FIGURES = ["requests/s", "CPU us a request", "of which the event loop", "p50 ms", "p99 ms"] as const;
type Second = Readonly<Record<(typeof FIGURES)[number], number>>;

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "" },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "5" },
    "steady-from": { type: "string", default: "12" },
    against: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
  },
});
const firstSeconds = Number(values.seconds);
const steadyFrom = Number(values["steady-from"]);
const overrides = Object.fromEntries(values.override.map((text) => text.split(/=(.*)/s, 2)));
const program = await buildRawLoad();

/** The first thread has the id of the process. */
const readLoopSeconds = (pid: number): number => Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e9;

async function runSeconds(executable: string, load: RawFlags): Promise<readonly Second[]> {
  using folder = new TemporaryFolder("cold-start");
  const options = weirOptions(folder.path);
  await using weir = await WeirProcess.start({ ...options, executable, settings: { ...options.settings, ...overrides } });
  const command = [program, ...rawArguments({ addr: weir.bootstrap, partitions: 6, pid: weir.pid })];
  await mustRunTool([...command, "-mode=create"]);
  const seconds: Second[] = [];
  while (seconds.length < steadyFrom + STEADY_SECONDS) {
    await using held = await holdRawLoad([...command, ...rawArguments({ ...load, seconds: 1 })]);
    const before = { all: readCpuSeconds(weir.pid), loop: readLoopSeconds(weir.pid) };
    const { "batches/s": rate = Number.NaN, batches: requests = Number.NaN, p50 = Number.NaN, p99 = Number.NaN } = await held.run();
    seconds.push({
      "requests/s": rate,
      "CPU us a request": ((readCpuSeconds(weir.pid) - before.all) * 1e6) / requests,
      "of which the event loop": ((readLoopSeconds(weir.pid) - before.loop) * 1e6) / requests,
      "p50 ms": p50,
      "p99 ms": p99,
    });
  }
  return seconds;
}

function printMedians(title: string, runs: readonly (readonly Second[])[]): void {
  const columns = Array.from({ length: firstSeconds }, (_, index) => runs.flatMap((run) => run.slice(index, index + 1)));
  const heads = [...columns.map((_, index) => `second ${index + 1}`), "steady"];
  columns.push(runs.flatMap((run) => run.slice(steadyFrom)));
  console.log(`\n| ${title} | ${heads.join(" | ")} |\n|${" --- |".repeat(heads.length + 1)}`);
  for (const figure of FIGURES) {
    const cells = columns.map((seconds) => formatNumber(summarize(seconds.map((second) => second[figure]))?.median ?? Number.NaN));
    console.log(`| ${figure} | ${cells.join(" | ")} |`);
  }
}

const executables = values.against === undefined ? [weirExecutable] : [weirExecutable, values.against];
for (const [name, load] of ROWS.filter(([name]) => new RegExp(values.rows).test(name))) {
  const runs = new Map(executables.map((executable): [string, (readonly Second[])[]] => [executable, []]));
  await alternate(Number(values.runs), executables, async (executable) => {
    runs.get(executable)?.push(await runSeconds(executable, load));
  });
  for (const [executable, seconds] of runs) printMedians(executable === weirExecutable ? name : `${name}: ${executable}`, seconds);
}
