// Slow: `npm test` leaves this file to CI.
/** Large ranges are written once, and end up alone in their objects: a whole broker under the virtual clock. A range is large from 8 KiB on. */
import { expect, test } from "bun:test";
import { isMergedKey } from "../../../src/storage/upload/object-keys.ts";
import { AgingBroker, DAY_MS, labelOf, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { fetchAll } from "../../support/raw-client.ts";

const SETTINGS = ["upload.size.bytes=64KiB", "upload.interval.ms=1000", `merge.interval.ms=${MINUTE_MS}`];
const TOPICS = ["a", "b"];
const [SMALL, LARGE] = [1_000, 10_000];

/** One upload for each size, of both topics. `end`: what causes it. */
async function upload(broker: AgingBroker, sizes: readonly number[], end = () => broker.clock.sleep(1_100)): Promise<void> {
  for (const size of sizes) {
    for (const topic of TOPICS) await broker.produce(topic, { values: [broker.makeValue(String(size), size)] });
    await end();
  }
}

/** For each range of topic a: "L" or "s" for its size, "+" if topic b is in its object too, and "m" if a merge has written it. */
function describeRanges(broker: AgingBroker): string {
  const { image, committedRanges } = broker.running.metadata;
  const [own = [], other = []] = TOPICS.map((name) => committedRanges.getRanges({ topicId: image.getTopic(name)!.topicId, partition: 0 }));
  const isShared = (key: string): boolean => other.some(({ objectKey }) => objectKey === key);
  return own
    .map(({ sizeBytes, objectKey: key }) => `${sizeBytes >= 8_192 ? "L" : "s"}${isShared(key) ? "+" : ""}${isMergedKey(key) ? "m" : ""}`)
    .join(" ");
}

async function expectRecords(broker: AgingBroker, sizes: readonly number[]): Promise<void> {
  await broker.restart(SETTINGS);
  for (const topic of TOPICS)
    expect((await fetchAll(broker.connection, topic, 0, 0)).map(({ value }) => Number(labelOf(value)))).toEqual([...sizes]);
}

const run = (work: (broker: AgingBroker) => Promise<void>, configs = {}): Promise<void> =>
  AgingBroker.run(SETTINGS, async (broker) => {
    for (const topic of TOPICS) await broker.createTopic(topic, configs);
    await work(broker);
  });

test("large uploads are never merged, and the small ones between them are joined in an object of their own", () =>
  run(async (broker) => {
    const sizes = [SMALL, SMALL, LARGE, LARGE, SMALL, SMALL, SMALL, LARGE];
    await upload(broker, sizes);
    await broker.clock.sleep(5 * MINUTE_MS);
    expect(describeRanges(broker)).toBe("s+m L L sm L");
    await expectRecords(broker, sizes);
  }));

test("small uploads that make a large range are alone from their first merge on", () =>
  run(async (broker) => {
    await upload(broker, Array<number>(10).fill(SMALL));
    await broker.clock.sleep(5 * MINUTE_MS);
    expect(describeRanges(broker)).toBe("Lm");
    expect(broker.running.logger.names().filter((name) => name.startsWith("merge."))).toEqual(["merge.done"]);
  }));

test("merged small ranges are joined when a large one follows them", () =>
  run(async (broker) => {
    await upload(broker, [LARGE]);
    for (let round = 0; round < 2; round++) {
      await upload(broker, [SMALL, SMALL]);
      await broker.clock.sleep(2 * MINUTE_MS);
    }
    expect(describeRanges(broker)).toBe("L s+m s+m");
    await upload(broker, [LARGE]);
    await broker.clock.sleep(5 * MINUTE_MS);
    expect(describeRanges(broker)).toBe("L sm L");
    await expectRecords(broker, [LARGE, SMALL, SMALL, SMALL, SMALL, LARGE]);
  }));

test.each([
  ["are copied once", -1, "Lm", 1],
  ["stay if retention deletes them soon", DAY_MS, "L+ L+", 0],
])("large ranges that a stop has uploaded together %s", (_name, retentionMs, ranges, copies) =>
  run(
    async (broker) => {
      await upload(broker, [LARGE, LARGE], () => broker.restart(SETTINGS));
      expect(describeRanges(broker)).toBe("L+ L+");
      await broker.clock.sleep(10 * MINUTE_MS);
      expect(describeRanges(broker)).toBe(ranges);
      expect(broker.running.logger.names().filter((name) => name === "merge.separated")).toHaveLength(copies);
      await expectRecords(broker, [LARGE, LARGE]);
    },
    { "retention.ms": String(retentionMs) },
  ),
);
