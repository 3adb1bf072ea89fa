/**
 * What does background work add to the latency of a light producer?
 *
 *   bun test/bench/tail-latency.ts [--work uploads,merging,compaction,reader] [--slices 6] [--executable PATH] [--override NAME=VALUE ...]
 *
 * The producer sends 1,000 requests of 1 kB a second. Each kind of work gets a new broker, and at most 30 s. The producer runs in slices of
 * 2 s, and the work comes and goes. The broker's metrics say in which slices it ran. The table has the medians of both kinds of slices.
 */
import { parseArgs } from "node:util";
import { SystemProcessor } from "../../src/machine/processor.ts";
import { setConfigs } from "../conformance/kafka/admin/config-requests.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { produceBatch } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { sumMetric, WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { KeyedBatches } from "./keyed-batches.ts";
import { buildRawLoad, type HeldLoad, holdRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { formatNumber, formatSpread, summarize } from "./statistics.ts";

const SLICE_SECONDS = 2;
const WARM_UP_SECONDS = 4;
const PARTITIONS = 100;
const TOPIC_RESOURCE = 2;
const LIGHT = { topic: "light", partitions: 1, conns: 2, rate: 1_000 };
const BULK = { topic: "bulk", partitions: PARTITIONS, conns: 2, records: 16 };
const MERGE_INTERVAL_MS = 5_000;
const QUICK_UPLOADS = { "upload.interval.ms": "500" };

const { values } = parseArgs({
  options: {
    work: { type: "string", default: "uploads,merging,compaction,reader" },
    slices: { type: "string", default: "6" },
    executable: { type: "string", default: weirExecutable },
    override: { type: "string", multiple: true, default: [] },
  },
});
const overrides = Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/s).slice(0, 2)));
const program = await buildRawLoad();
const processor = new SystemProcessor();

interface Work {
  readonly settings: Readonly<Record<string, string>>;
  /** One of these counters rises by a megabyte while the work runs. */
  readonly counters: readonly string[];
  /** Returns the broker that is measured, if that is a new one. */
  prepare?(weir: WeirProcess, start: () => Promise<WeirProcess>): Promise<WeirProcess>;
  /** Not measured. May return a load that runs beside the slice. */
  beforeSlice(weir: WeirProcess, slice: number): Promise<HeldLoad | undefined>;
}

const commandOf = (weir: WeirProcess, flags: RawFlags): string[] => [program, ...rawArguments({ addr: weir.bootstrap, ...flags })];
const runLoad = (weir: WeirProcess, flags: RawFlags): Promise<string> => mustRunTool(commandOf(weir, flags));

async function awaitUploads(weir: WeirProcess): Promise<void> {
  for (;;) {
    const text = await weir.metrics();
    if (sumMetric(text, "weir_upload_waiting_bytes") === 0 && sumMetric(text, "weir_upload_parts") === 0) return;
    await Bun.sleep(100);
  }
}

async function fill(weir: WeirProcess, megabytes: number): Promise<void> {
  await runLoad(weir, { ...BULK, megabytes });
  await awaitUploads(weir);
}

/** Returns when a merge has begun to read, or after an interval without one. */
async function awaitMerge(weir: WeirProcess): Promise<void> {
  const read = (): Promise<number | undefined> => weir.readMetric("weir_store_received_bytes_total");
  const before = await read();
  const endMs = performance.now() + MERGE_INTERVAL_MS;
  while (performance.now() < endMs && (await read()) === before) await Bun.sleep(50);
}

/** 64 MB, of which compaction removes about half. Nothing is compacted until the policy is changed. */
async function fillWithKeys(weir: WeirProcess, connection: KafkaConnection): Promise<void> {
  await setPolicy(connection, "delete");
  const batches = new KeyedBatches({ recordCount: 16, valueBytes: 1_000, timestampMs: Date.now() });
  const send = async (_: unknown, partition: number): Promise<void> => {
    const batch = batches.make(() => Math.floor(Math.random() * 8_000));
    const { errorCode } = await produceBatch(connection, BULK.topic, partition % 4, batch);
    if (errorCode !== 0) throw new Error(`Produce answered error ${errorCode}`);
  };
  for (let round = 0; round < 100; round += 1) await Promise.all(Array.from({ length: 40 }, send));
  await awaitUploads(weir);
}

async function setPolicy(connection: KafkaConnection, policy: string): Promise<void> {
  const configs = { "cleanup.policy": policy, "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01" };
  const errorCode = await setConfigs(connection, TOPIC_RESOURCE, BULK.topic, configs);
  if (errorCode !== 0) throw new Error(`IncrementalAlterConfigs answered error ${errorCode}`);
}

const WORK: Readonly<Record<string, Work>> = {
  // Another producer sends 16 MB/s in all slices. That fills an object in every second one.
  uploads: {
    settings: { "upload.size.bytes": "64000000", "upload.interval.ms": "60000" },
    counters: ["weir_store_sent_bytes_total"],
    async prepare(weir) {
      await runLoad(weir, { ...BULK, megabytes: 136 });
      return weir;
    },
    beforeSlice: (weir) => holdRawLoad(commandOf(weir, { ...BULK, rate: 1_000, seconds: SLICE_SECONDS })),
  },
  // The uploads of 100 MB are joined and compressed again.
  merging: {
    settings: { ...QUICK_UPLOADS, "merge.interval.ms": String(MERGE_INTERVAL_MS) },
    counters: ["weir_store_received_bytes_total", "weir_merge_object_bytes_total"],
    async beforeSlice(weir, slice) {
      await (slice % 2 === 0 ? fill(weir, 100) : awaitMerge(weir));
      return undefined;
    },
  },
  compaction: {
    settings: { ...QUICK_UPLOADS, "log.cleaner.backoff.ms": "200" },
    counters: ["weir_store_received_bytes_total"],
    async beforeSlice(weir, slice) {
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await (slice % 2 === 0 ? fillWithKeys(weir, connection) : setPolicy(connection, "compact"));
      return undefined;
    },
  },
  // After a restart only the objects have the records, and the cache is too small for them. The consumer reads 100 MB/s.
  reader: {
    settings: { ...QUICK_UPLOADS, "block.cache.bytes": String(32 << 20) },
    counters: ["weir_store_received_bytes_total"],
    async prepare(weir, start) {
      await fill(weir, 190);
      await weir.stop();
      return await start();
    },
    async beforeSlice(weir, slice) {
      const flags = { topic: BULK.topic, partitions: PARTITIONS, mode: "catch-up", seconds: 0, "read-megabytes": 100 };
      return slice % 2 === 0 ? undefined : await holdRawLoad(commandOf(weir, flags));
    },
  },
};

interface Slice {
  readonly hasWork: boolean;
  readonly p99Ms: number;
  readonly busyShare: number;
}

async function runSlice(weir: WeirProcess, work: Work, slice: number): Promise<Slice> {
  const readCounters = async (): Promise<number> => {
    const text = await weir.metrics();
    return work.counters.reduce((sum, name) => sum + (sumMetric(text, name) ?? 0), 0);
  };
  await using light = await holdRawLoad(commandOf(weir, { ...LIGHT, seconds: SLICE_SECONDS }));
  await using beside = await work.beforeSlice(weir, slice);
  const before = { bytes: await readCounters(), idleMs: processor.readIdleMs(), atMs: performance.now() };
  const [result] = await Promise.all([light.run(), beside?.run()]);
  const busyShare = 1 - (processor.readIdleMs() - before.idleMs) / (performance.now() - before.atMs) / processor.readCores();
  return { hasWork: (await readCounters()) - before.bytes > 1e6, p99Ms: result.p99 ?? Number.NaN, busyShare };
}

async function measure(work: Work): Promise<readonly Slice[]> {
  using temporary = new TemporaryFolder("tail-latency");
  await using brokers = new AsyncDisposableStack();
  const settings = { wal: `file:${temporary.path}/wal?size=512MiB`, "ring.capacity.bytes": "128MiB", ...work.settings, ...overrides };
  const start = async (): Promise<WeirProcess> =>
    brokers.use(await WeirProcess.start({ folder: temporary.path, executable: values.executable, settings }));
  const first = await start();
  for (const { topic, partitions } of [LIGHT, BULK]) await runLoad(first, { mode: "create", topic, partitions });
  const weir = (await work.prepare?.(first, start)) ?? first;
  await runLoad(weir, { ...LIGHT, rate: 10_000, size: 100, seconds: WARM_UP_SECONDS });
  const slices: Slice[] = [];
  for (let slice = 0; slice < Number(values.slices); slice += 1) slices.push(await runSlice(weir, work, slice));
  await weir.stop();
  return slices;
}

console.log(
  "| Work | p99 without, ms | p99 with, ms | Added, ms | Slices without, with | Machine busy with, % |\n|---|---|---|---|---|---|",
);
for (const name of values.work.split(",")) {
  const work = WORK[name];
  if (work === undefined) throw new Error(`--work is a list of ${Object.keys(WORK).join(", ")}, not ${JSON.stringify(name)}`);
  const slices = await measure(work);
  const [quiet, working] = [slices.filter(({ hasWork }) => !hasWork), slices.filter(({ hasWork }) => hasWork)];
  const [without, within] = [quiet, working].map((some) => summarize(some.map(({ p99Ms }) => p99Ms)));
  const added = without === undefined || within === undefined ? "" : formatNumber(within.median - without.median);
  const busy = formatSpread(summarize(working.map(({ busyShare }) => 100 * busyShare)));
  console.log(`| ${name} | ${formatSpread(without)} | ${formatSpread(within)} | ${added} | ${quiet.length}, ${working.length} | ${busy} |`);
}
