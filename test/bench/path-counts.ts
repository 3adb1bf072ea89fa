/**
 * Counts what the broker does for one request or batch: system calls, thread switches, objects, promises and allocated bytes. Counts vary
 * much less than times. Needs Go, and perf(1) with the permission to trace for the system calls.
 *
 *   bun test/bench/path-counts.ts [--seconds 2] [--warm-up 8] [--against EXECUTABLE]
 *
 * The broker runs without its garbage collector, so the growth of its heap is what it has allocated. Uploads are included.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { buildRawLoad, holdRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { weirOptions } from "./servers.ts";
import { formatNumber } from "./statistics.ts";

const ROWS: readonly (readonly [name: string, load: RawFlags])[] = [
  ["a request, at 5,000/s", { partitions: 6, conns: 4, rate: 5000 }],
  ["a batch, 1,000 partitions", { partitions: 1000, conns: 50, "per-request": 40, rate: 500 }],
  ["a request and its fetch, at 2,000/s", { partitions: 6, conns: 4, rate: 2000, groups: 1 }],
];
const FIGURES = ["calls", "switches", "objects", "promises", "bytes"] as const;
type Counts = Record<(typeof FIGURES)[number], number>;

const { values } = parseArgs({
  options: { seconds: { type: "string", default: "2" }, "warm-up": { type: "string", default: "8" }, against: { type: "string" } },
});
const program = await buildRawLoad();

function countSwitches(pid: number): number {
  const ofThread = (thread: string): number => Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8").split(" ")[2]);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + ofThread(thread), 0);
}

async function probeHeap(weir: WeirProcess): Promise<Pick<Counts, "objects" | "promises" | "bytes">> {
  const readProbes = (): string[] => weir.log().match(/(?<=^heap-probe ).*(?=\n)/gm) ?? [];
  const known = readProbes().length;
  process.kill(weir.pid, "SIGUSR2");
  while (readProbes().length === known) await Bun.sleep(10);
  return JSON.parse(readProbes()[known] ?? "");
}

/** NaN where perf cannot count. */
async function countCalls(pid: number, load: readonly string[]): Promise<number> {
  if (Bun.which("perf") === null) return Number.NaN;
  const perf = Bun.spawn(["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p", String(pid), "--", ...load], { stderr: "pipe" });
  const [counts, result] = await Promise.all([perf.stderr.text(), perf.stdout.text()]);
  return Number(/^(\d+),/m.exec(counts)?.[1]) / Number(/"batches":(\d+)/.exec(result)?.[1]);
}

async function count(executable: string, load: RawFlags): Promise<Counts> {
  using folder = new TemporaryFolder("path-counts");
  const environment = { BUN_JSC_useGC: "0", BUN_OPTIONS: `--preload ${join(import.meta.dir, "counts", "heap-probe.ts")}` };
  await using weir = await WeirProcess.start({ ...weirOptions(folder.path), executable, environment });
  const command = (flags: RawFlags): string[] => [program, ...rawArguments({ addr: weir.bootstrap, ...load, ...flags })];
  await mustRunTool(command({ mode: "create" }));
  await mustRunTool(command({ seconds: values["warm-up"] }));
  await using held = await holdRawLoad(command({ seconds: values.seconds }));
  const before = { ...(await probeHeap(weir)), switches: countSwitches(weir.pid) };
  const { batches = Number.NaN } = await held.run();
  const after = { switches: countSwitches(weir.pid), ...(await probeHeap(weir)) };
  const each = (figure: keyof typeof after): number => (after[figure] - before[figure]) / batches;
  const calls = await countCalls(weir.pid, command({ seconds: values.seconds }));
  return { calls, switches: each("switches"), objects: each("objects"), promises: each("promises"), bytes: each("bytes") };
}

console.log(`| For | System calls | Thread switches | Objects | Promises | Allocated bytes |\n|${" --- |".repeat(FIGURES.length + 1)}`);
for (const [name, load] of ROWS) {
  for (const executable of values.against === undefined ? [weirExecutable] : [weirExecutable, values.against]) {
    const counts = await count(executable, load);
    const title = executable === weirExecutable ? name : `${name}: ${executable}`;
    console.log(`| ${title} | ${FIGURES.map((figure) => formatNumber(counts[figure])).join(" | ")} |`);
  }
}
