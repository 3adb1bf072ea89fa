/**
 * The latency that the broker itself causes, alone and beside its background work. Needs root and Go.
 *
 *   bun test/bench/tail-latency.ts [--rows alone,merging,compaction,reader] [--runs 3] [--seconds 7] [--warm-up 32] [--against EXECUTABLE] [--override NAME=VALUE]...
 *
 * A producer sends 10,000 requests of 1 kB a second to a volume with the limits of gp3. Every run has a new broker, which serves the rows
 * one after the other. It is restarted for merging. Seven seconds contain one upload, so uploads are part of every row. The work of a row starts with its window. The table
 * shows how much it read from the bucket within the window, and a window with too little is an error. With --against, the two executables alternate.
 * The warm-up has three uploads, because the runtime compiles their code on the same cores during the first ones.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { SystemProcessor } from "../../src/machine/processor.ts";
import { setConfigs } from "../conformance/kafka/admin/config-requests.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { GP3, LimitedVolume } from "../support/limited-volume.ts";
import { produceBatch } from "../support/raw-client.ts";
import { mustRunTool } from "../support/tools.ts";
import { sumMetric, WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { KeyedBatches } from "./keyed-batches.ts";
import { buildRawLoad, holdRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { alternate } from "./row.ts";
import { formatSpread, summarize } from "./statistics.ts";

const TOPIC_RESOURCE = 2;
const READ_BYTES = "weir_store_received_bytes_total";
const MEASURED = { topic: "measured", partitions: 6, conns: 4, rate: 10_000 };
const BULK = { topic: "bulk", partitions: 100 };
const KEYED = { topic: "keyed", partitions: 4 };
const BULK_MEGABYTES = 400;
const KEYED_MEGABYTES = 200;
const MIN_READ_MEGABYTES = 30;
/** From the end of the warm-up to the first merge. */
const MERGE_DELAY_MS = 2_000;
const WAIT_MS = 120_000;
/** The cache is too small for the bulk topic, so the reader stays cold. */
const SETTINGS = { "merge.interval.ms": "-1", "log.cleaner.backoff.ms": "200", "block.cache.bytes": "32MiB" };

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "alone,merging,compaction,reader" },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "7" },
    "warm-up": { type: "string", default: "32" },
    against: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
  },
});
const program = await buildRawLoad();
const processor = new SystemProcessor();

interface Work {
  /** Writes its input, before the broker is restarted. */
  readonly fill?: (weir: WeirProcess) => Promise<void>;
  readonly load?: RawFlags;
  /** For work that the broker starts by itself. */
  awaitStart?(weir: WeirProcess): Promise<void>;
  begin?(weir: WeirProcess): Promise<void>;
  /** Returns when nothing of the work is left for the next row. */
  end?(weir: WeirProcess): Promise<void>;
}

const commandOf = (weir: WeirProcess, flags: RawFlags): string[] => [program, ...rawArguments({ addr: weir.bootstrap, ...flags })];

async function runLoad(weir: WeirProcess, flags: RawFlags): Promise<void> {
  await mustRunTool(commandOf(weir, flags));
}

async function configure(weir: WeirProcess, topic: string, configs: Readonly<Record<string, string>>): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const errorCode = await setConfigs(connection, TOPIC_RESOURCE, topic, configs);
  if (errorCode !== 0) throw new Error(`IncrementalAlterConfigs answered error ${errorCode}`);
}

async function awaitMetrics(weir: WeirProcess, what: string, isDone: (read: (name: string) => number) => boolean): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS; performance.now() < endMs; await Bun.sleep(50)) {
    const text = await weir.metrics();
    if (isDone((name) => sumMetric(text, name) ?? 0)) return;
  }
  throw new Error(`${what} did not come within ${WAIT_MS} ms:\n${weir.logTail()}`);
}

const fillBulk = (weir: WeirProcess): Promise<void> => runLoad(weir, { ...BULK, conns: 2, records: 16, megabytes: BULK_MEGABYTES });

/** Compaction removes about half of it. */
async function fillKeyed(weir: WeirProcess): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const batches = new KeyedBatches({ recordCount: 16, valueBytes: 1_000, timestampMs: Date.now() });
  const send = async (_: unknown, at: number): Promise<void> => {
    const batch = batches.make(() => Math.floor(Math.random() * KEYED_MEGABYTES * 150));
    const { errorCode } = await produceBatch(connection, KEYED.topic, at % KEYED.partitions, batch);
    if (errorCode !== 0) throw new Error(`Produce answered error ${errorCode}`);
  };
  for (let bytes = 0; bytes < KEYED_MEGABYTES * 1e6; bytes += 40 * 16_000) await Promise.all(Array.from({ length: 40 }, send));
}

const WORK: Readonly<Record<string, Work>> = {
  alone: {},
  merging: {
    fill: fillBulk,
    async awaitStart(weir) {
      const before = (await weir.readMetric(READ_BYTES)) ?? 0;
      await awaitMetrics(weir, "the start of a merge", (read) => read(READ_BYTES) > before);
    },
  },
  compaction: {
    fill: fillKeyed,
    begin: (weir) =>
      configure(weir, KEYED.topic, {
        "cleanup.policy": "compact",
        "segment.ms": "100",
        "min.cleanable.dirty.ratio": "0.01",
      }),
    end: (weir) => awaitMetrics(weir, "the end of compaction", (read) => read("weir_compaction_runs_total") >= KEYED.partitions),
  },
  reader: { fill: fillBulk, load: { ...BULK, mode: "catch-up", seconds: Number(values.seconds) / 2, "read-megabytes": 100 } },
};
const rows = values.rows.split(",").map((name) => {
  const work = WORK[name];
  if (work === undefined) throw new Error(`--rows is a list of ${Object.keys(WORK).join(", ")}, not ${JSON.stringify(name)}`);
  return { name, work };
});

interface Figures {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly busyPercent: number;
  readonly readMegabytes: number;
}

async function measureRow(weir: WeirProcess, name: string, work: Work): Promise<Figures> {
  const readBytes = async (): Promise<number> => (await weir.readMetric(READ_BYTES)) ?? 0;
  await using producer = await holdRawLoad(commandOf(weir, { ...MEASURED, seconds: values.seconds }));
  await using beside = work.load && (await holdRawLoad(commandOf(weir, work.load)));
  await work.awaitStart?.(weir);
  const before = { bytes: await readBytes(), idleMs: processor.readIdleMs(), atMs: performance.now() };
  const measure = async (): Promise<Figures> => {
    const result = await producer.run();
    const idleShare = (processor.readIdleMs() - before.idleMs) / (performance.now() - before.atMs) / processor.readCores();
    const { p50 = Number.NaN, p99 = Number.NaN, "p99.9": p999 = Number.NaN } = result;
    return { p50, p99, p999, busyPercent: 100 * (1 - idleShare), readMegabytes: ((await readBytes()) - before.bytes) / 1e6 };
  };
  const [figures] = await Promise.all([measure(), work.begin?.(weir), beside?.run()]);
  if (work.fill !== undefined && figures.readMegabytes < MIN_READ_MEGABYTES)
    throw new Error(`${name} read only ${figures.readMegabytes} MB within its window:\n${weir.logTail()}`);
  await work.end?.(weir);
  return figures;
}

/** After the restart only the bucket has the input of the work. The bucket is in memory, so that the machine's disk has no part in the figures. */
async function measureRun(executable: string): Promise<readonly Figures[]> {
  const folder = mkdtempSync("/dev/shm/weir-bench-");
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  using volume = new LimitedVolume(2 ** 29);
  await mustRunTool([executable, "wal", "format", volume.path]);
  const args = values.override.flatMap((setting) => ["--override", setting]);
  const start = (settings: Readonly<Record<string, string>>): Promise<WeirProcess> =>
    WeirProcess.start({
      folder,
      executable,
      args,
      wrapper: volume.wrapper,
      settings: { wal: `block:${volume.path}`, ...SETTINGS, ...settings },
    });
  {
    await using first = await start({ "upload.size.bytes": "16MiB" });
    for (const { topic, partitions } of [MEASURED, BULK, KEYED]) await runLoad(first, { mode: "create", topic, partitions });
    for (const fill of new Set(rows.map(({ work }) => work.fill))) await fill?.(first);
    await first.stop(WAIT_MS);
  }
  volume.limit(GP3);
  const figures = new Map<string, Figures>();
  const serve = async (served: typeof rows, settings: Readonly<Record<string, string>>): Promise<void> => {
    if (served.length === 0) return;
    await using weir = await start(settings);
    await runLoad(weir, { ...MEASURED, seconds: values["warm-up"] });
    for (const { name, work } of served) figures.set(name, await measureRow(weir, name, work));
    await weir.stop(WAIT_MS);
  };
  // Only a timer starts a merge, and it would go on in the other rows.
  const isMerging = ({ name }: { readonly name: string }): boolean => name === "merging";
  await serve(
    rows.filter((row) => !isMerging(row)),
    {},
  );
  await serve(rows.filter(isMerging), { "merge.interval.ms": String(1000 * Number(values["warm-up"]) + MERGE_DELAY_MS) });
  return rows.map(({ name }) => figures.get(name)!);
}

const executables = values.against === undefined ? [weirExecutable] : [weirExecutable, values.against];
const results = new Map(executables.map((executable) => [executable, [] as (readonly Figures[])[]]));
await alternate(Number(values.runs), executables, async (executable) => {
  results.get(executable)?.push(await measureRun(executable));
});

const alone = rows.findIndex(({ name }) => name === "alone");
console.log("| Row | ack p50, ms | p99, ms | p99 above alone, ms | p99.9, ms | Machine busy, % | Read from the bucket, MB |");
console.log(`|${"---|".repeat(7)}`);
for (const [at, { name }] of rows.entries()) {
  for (const [executable, runs] of results) {
    const show = (pick: (row: Figures, run: readonly Figures[]) => number): string =>
      formatSpread(summarize(runs.map((run) => pick(run[at]!, run))));
    const added = alone < 0 || at === alone ? "" : show(({ p99 }, run) => p99 - run[alone]!.p99);
    const latencies = [show(({ p50 }) => p50), show(({ p99 }) => p99), added, show(({ p999 }) => p999)];
    const label = executable === weirExecutable ? name : `${name}, the other executable`;
    console.log(`| ${[label, ...latencies, show((row) => row.busyPercent), show((row) => row.readMegabytes)].join(" | ")} |`);
  }
}
