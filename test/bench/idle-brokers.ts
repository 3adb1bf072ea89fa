/**
 * What the brokers of a large cluster cost while nothing happens, and whether they suspect each other without a reason.
 *
 *   bun test/bench/idle-brokers.ts [--brokers 30] [--seconds 600] [--settle 30] [--partitions 300] [--store file|minio|versitygw] [--profiles FOLDER]
 *
 * The brokers are processes of dist/weir on loopback, with one bucket. A broker's CPU time includes that of its child processes.
 * With `--profiles` they run from source and write CPU profiles. It prints one JSON line.
 */
import { readdirSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import type { StoreKind } from "../support/weir-store.ts";
import { ManyBrokers } from "./many-partitions/brokers.ts";
import { readCpuSeconds, readMachineBusySeconds, readResidentBytes } from "./process-usage.ts";
import { summarize } from "./statistics.ts";

const { values } = parseArgs({
  options: {
    brokers: { type: "string", default: "30" },
    seconds: { type: "string", default: "600" },
    settle: { type: "string", default: "30" },
    partitions: { type: "string", default: "300" },
    store: { type: "string", default: "file" },
    profiles: { type: "string" },
  },
});
const seconds = Number(values.seconds);

function listWithChildren(pid: number): number[] {
  const children = readdirSync(`/proc/${pid}/task`).flatMap((task) =>
    readFileSync(`/proc/${pid}/task/${task}/children`, "utf8").split(" ").filter(Boolean).map(Number),
  );
  return [pid, ...children.flatMap(listWithChildren)];
}

function sumOver(pid: number, read: (pid: number) => number): number {
  return listWithChildren(pid).reduce((sum, each) => sum + read(each), 0);
}

using folder = new TemporaryFolder("idle-brokers");
await using cluster = await ManyBrokers.start(Number(values.brokers), values.store as StoreKind, folder.path, values.profiles, {
  walSize: "64MiB",
  say: console.error,
});
const topic = ["topic", "create", "idle", "--partitions", values.partitions];
await mustRunTool([weirExecutable, ...topic, "--bootstrap-server", `127.0.0.1:${cluster.ports[0]}`]);
await cluster.waitForLeaders(Number(values.partitions));
await Bun.sleep(Number(values.settle) * 1000);

const { pids } = cluster;
const logBefore = new Set(cluster.readLog());
const busyBefore = readMachineBusySeconds();
const before = pids.map((pid) => sumOver(pid, readCpuSeconds));
await Bun.sleep(seconds * 1000);
const percents = pids.map((pid, at) => ((sumOver(pid, readCpuSeconds) - before[at]!) / seconds) * 100);
const lines = cluster.readLog().filter((line) => !logBefore.has(line));
for (const line of lines.slice(0, 20)) console.error(line);
console.log(
  JSON.stringify({
    brokers: pids.length,
    seconds,
    percentOfCore: summarize(percents.map((percent) => Number(percent.toFixed(2)))),
    residentMiB: summarize(pids.map((pid) => Math.round(sumOver(pid, readResidentBytes) / 2 ** 20))),
    busyCores: Number(((readMachineBusySeconds() - busyBefore) / seconds).toFixed(2)),
    suspicionLines: lines.filter((line) => /suspect|suspicion|takeover\.|peer\.lost/.test(line)).length,
    logLines: lines.length,
  }),
);
