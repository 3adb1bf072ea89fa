// Slow: `npm test` leaves this file to CI.
/** Slow partitions have a tiny block in each upload. What reads them on a broker with empty caches must not work block by block. */
import { expect, test } from "bun:test";
import { isMergedKey } from "../../../src/storage/upload/object-keys.ts";
import { AgingBroker, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { listOffset } from "../../support/raw-client.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";
import { SlowTopic, watchReads } from "./slow-topic.ts";

const PARTITIONS = Array.from({ length: 120 }, (_, partition) => partition);
/** As much cache for each partition as 2 GiB of memory give to 1,000. */
const SETTINGS = [`num.partitions=${PARTITIONS.length}`, "block.cache.bytes=16MiB", "log.cleaner.enable=false"];
const NO_MERGES = [...SETTINGS, "merge.interval.ms=-1"];

function withTopic(settings: readonly string[], work: (broker: AgingBroker, topic: SlowTopic) => Promise<void>): Promise<void> {
  return AgingBroker.run(settings, async (broker) => {
    await broker.createTopic("slow", { "cleanup.policy": "compact,delete", "segment.ms": "60000" });
    await work(broker, new SlowTopic(broker, PARTITIONS.length));
  });
}

test("opening reads only the last few uploads, and knows the producers' last batches", () =>
  AgingBroker.run(NO_MERGES, async (broker) => {
    await broker.createTopic("slow");
    const topic = new SlowTopic(broker, PARTITIONS.length);
    await topic.write(95);
    await broker.restart(NO_MERGES);
    const seen = watchReads(broker);
    expect(await topic.sendLast()).toEqual([94]);
    expect(seen.gets).toBeLessThanOrEqual(20);
  }));

test("a replay, a search by time and log compaction share their reads among the partitions", () =>
  withTopic(SETTINGS, async (broker, topic) => {
    const beganMs = Math.floor(broker.clock.wallMs());
    await topic.write(140);
    const seen = watchReads(broker);
    const measure = async (settings: readonly string[], work: () => Promise<unknown>) => {
      await broker.restart(settings);
      await topic.sendLast();
      Object.assign(seen, { gets: 0, bytes: 0 });
      await work();
      expect(seen.gets).toBeLessThan(2 * PARTITIONS.length);
      expect(seen.bytes).toBeLessThan(3 * topic.recordBytes);
    };

    await measure(NO_MERGES, () => topic.replay());
    await measure(NO_MERGES, async () => {
      for (const partition of PARTITIONS)
        expect((await listOffset(broker.connection, "slow", partition, BigInt(beganMs + 125 * 10_100 - 5_000))).offset).toBe(125n);
    });
    const counts = new Map<string, number>();
    const counter = (name: string) => ({ add: (amount: number) => void counts.set(name, (counts.get(name) ?? 0) + amount) });
    broker.world = { metrics: { ...NO_METRICS, counter } };
    await measure([...NO_MERGES, "log.cleaner.enable=true"], () => broker.clock.sleep(MINUTE_MS));
    expect(counts.get("weir_compaction_runs_total")).toBe(PARTITIONS.length);
    expect(counts.get("weir_compaction_read_bytes_total")).toBe(seen.bytes);
  }));

test("a replay reads each upload about once, although their indexes outgrow the cache", () =>
  AgingBroker.run(NO_MERGES, async (broker) => {
    await broker.createTopic("slow");
    const topic = new SlowTopic(broker, PARTITIONS.length);
    await topic.write(100);
    const seen = watchReads(broker, 20);
    const maxGets = 1.5 * topic.rounds;
    for (const rotates of [true, false]) {
      // This cache holds the indexes of 54 uploads.
      await broker.restart([...NO_MERGES, "block.cache.bytes=4MiB"]);
      await topic.sendLast();
      seen.gets = 0;
      expect(await topic.replay({ rotates, mustStop: () => seen.gets > maxGets })).toMatchObject({ share: 1 });
    }
  }));

test.each([
  { valueBytes: 300, isEarly: true },
  { valueBytes: 33_000, isEarly: false },
])("ranges of $valueBytes bytes are merged before their hour: $isEarly", ({ valueBytes, isEarly }) =>
  withTopic(SETTINGS, async (broker, topic) => {
    const hasMerged = async (): Promise<boolean> => (await broker.listObjects()).some(({ key }) => isMergedKey(key));
    await topic.write(30, valueBytes);
    expect(await hasMerged()).toBe(false);
    await topic.write(15, valueBytes);
    expect(await hasMerged()).toBe(isEarly);
  }),
);
