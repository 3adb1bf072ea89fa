/**
 * The CPU time of Apache Kafka's brokers for a GB in batches of 1 MB. These are inputs of the cost model. Needs Go and Kafka's jars.
 *
 *   bun test/bench/kafka-cost.ts [--runs 5] [--seconds 5] [--warm-up 60]
 *
 * Three brokers replicate and do not flush. The first one leads all partitions, and a read comes from its page cache.
 */
import { parseArgs } from "node:util";
import { startCluster } from "../chaos/cluster/brokers.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { readCpuSeconds } from "./process-usage.ts";
import { buildRawLoad, type RawFlags, type RawResult, rawArguments } from "./raw-load.ts";
import { formatSpread, summarize } from "./statistics.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({ options: { runs: text("5"), seconds: text("5"), "warm-up": text("60") } });

const LARGE_BATCHES = { conns: 2, records: 1_000 };
const NEW = { topic: "new", partitions: 6 };
const OLD = { topic: "old", partitions: 1 };
const LOADS = { write: { ...NEW, ...LARGE_BATCHES }, read: { ...OLD, mode: "catch-up" } };

const rawLoad = await buildRawLoad();
using folder = new TemporaryFolder("kafka-cost");
await using parts = new AsyncDisposableStack();
// Without a short retention, the runs would fill the disk.
const settings = { "log.retention.check.interval.ms": "5000", "log.segment.delete.delay.ms": "100" };
const cluster = await startCluster("kafka", { folder: folder.path, brokers: 3, settings, store: "" });
parts.defer(() => cluster.stop());

async function run(flags: RawFlags): Promise<RawResult> {
  return JSON.parse((await mustRunTool([rawLoad, ...rawArguments({ addr: cluster.bootstrap.split(",")[0]!, ...flags })])) || "{}");
}

const readCpu = (): number => cluster.brokers.reduce((sum, { pid }) => sum + readCpuSeconds(pid), 0);

await run({ ...NEW, mode: "create", replicas: 3, configs: "retention.bytes=200000000,segment.bytes=100000000" });
await run({ ...OLD, mode: "create", replicas: 3 });
// A JVM compiles its hot paths only after many requests.
await run({ ...NEW, conns: 8, size: 100, groups: 1, seconds: values["warm-up"] });
await run({ ...OLD, ...LARGE_BATCHES, megabytes: 320 });

console.log("| Load | CPU of the brokers, s/GB |\n|---|---|");
for (const [name, load] of Object.entries(LOADS)) {
  const flags = { ...load, seconds: values.seconds };
  await run(flags);
  const figures: number[] = [];
  while (figures.length < Number(values.runs)) {
    const before = readCpu();
    const { bytes } = await run(flags);
    figures.push((readCpu() - before) / (bytes! / 1e9));
  }
  console.log(`| ${name} | ${formatSpread(summarize(figures))} |`);
}
