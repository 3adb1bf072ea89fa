/** How long a record takes from its producer in east to a consumer in west. */
import type { Figures } from "./figures.ts";
import { Client, type Seen } from "./programs.ts";
import type { Region } from "./region.ts";

const TOPIC = "orders";
const PARTITIONS = 12;
const RECORD_BYTES = 1000;
const WARM_UP_MS = 20_000;
/** One record in so many is timed. */
const EVERY = 20;
/** Six brokers that compress 20 MB/s need more than two cores beside their clients. */
export const DELAY_SETTINGS = { "segment.zstd.level": "0" };

export interface DelayOptions {
  readonly rounds: number;
  readonly seconds: number;
  /** Records a second. */
  readonly rate: number;
}

/** Answers the findings. */
export async function measureDelay(east: Region, west: Region, options: DelayOptions, figures: Figures): Promise<string[]> {
  const { rounds, seconds, rate } = options;
  await using stack = new AsyncDisposableStack();
  await east.createTopic(TOPIC, PARTITIONS);
  await west.run(`link create east --from ${east.farBootstrap}`);
  await west.run("link status east --wait");
  const consumer = stack.use(new Client("consume", { bootstrap: west.bootstrap, topic: TOPIC, every: EVERY }));
  const load = { bootstrap: east.bootstrap, topic: TOPIC, partitions: PARTITIONS, size: RECORD_BYTES, every: EVERY };
  // The load begins when the copy runs, so that there is no backlog.
  const opener = stack.use(new Client("produce", { ...load, rate: 100, first: 1e9 }));
  await consumer.awaitPartitions(PARTITIONS);
  await opener.stop();
  const producer = stack.use(new Client("produce", { ...load, rate }));
  await Bun.sleep(WARM_UP_MS);

  const readCpu = () => [east.readCpuSeconds(), west.readCpuSeconds()];
  for (let round = 0; round < rounds; round++) {
    await figures.add("delay", async () => {
      const [fromMs, before] = [Date.now(), readCpu()];
      await Bun.sleep(1000 * seconds);
      const toMs = Date.now();
      const [eastCores = 0, westCores = 0] = readCpu().map((used, index) => (1000 * (used - before[index]!)) / (toMs - fromMs));
      await consumer.waitUntil("has read the round", () => hasPassed(consumer, toMs));
      await producer.waitUntil("has written the round", () => hasPassed(producer, toMs));
      const select = ({ records }: Client) => records.filter(({ sentAtMs }) => sentAtMs >= fromMs && sentAtMs < toMs);
      const [acknowledged, read] = [listDelays(select(producer)), listDelays(select(consumer))];
      const acknowledgedAtMs = new Map(select(producer).map(({ number, atMs }) => [number, atMs]));
      const sinceAcknowledged = listDelays(select(consumer), ({ number, sentAtMs }) => acknowledgedAtMs.get(number) ?? sentAtMs);
      return {
        megabytesPerSecond: (read.length * EVERY * RECORD_BYTES) / 1000 / (toMs - fromMs),
        acknowledgedP99Ms: getPercentile(acknowledged, 0.99),
        readP50Ms: getPercentile(read, 0.5),
        readP99Ms: getPercentile(read, 0.99),
        sinceAcknowledgedP99Ms: getPercentile(sinceAcknowledged, 0.99),
        readMaxMs: read.at(-1)!,
        eastCores,
        westCores,
      };
    });
  }
  await producer.stop();
  const written = opener.records.length + producer.records.length;
  await consumer.waitUntil("has read all", () => consumer.records.length >= written);
  const distinct = new Set(consumer.records.map(({ number }) => number)).size;
  const { length } = consumer.records;
  return distinct === written && length === written ? [] : [`of ${written} records, west has ${distinct} in ${length}`];
}

/** Whether it has a later record of each partition. */
function hasPassed({ records }: Client, sentAtMs: number): boolean {
  const partitions = new Set<number>();
  for (const record of records.slice(-2000)) if (record.sentAtMs >= sentAtMs) partitions.add(record.partition);
  return partitions.size === PARTITIONS;
}

function listDelays(records: readonly Seen[], getStartMs = ({ sentAtMs }: Seen) => sentAtMs): Float64Array {
  return Float64Array.from(records, (record) => record.atMs - getStartMs(record)).sort();
}

const getPercentile = (sorted: Float64Array, share: number): number => sorted[Math.floor(share * sorted.length)]!;
