/** New objects take the place of ranges in the metadata log: judged by partition, derived alike by everybody, and the old objects stay for a while. */
import { expect, test } from "bun:test";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { Replacement } from "../../../src/storage/ports.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { commitRange, createTopic, DEADLINE_MS, drive, objectCommit, openCluster, startBroker } from "./cluster-harness.ts";

const GRACE_MS = 3_600_000;
const DAY_MS = 86_400_000;

/** A topic with two partitions; each object has a range of both, and the last one their checkpoints. */
async function startWorld(objectCount: number) {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  const broker = await drive(clock, startBroker({ store, clock, garbageGraceMs: GRACE_MS }));
  const topicId = await drive(clock, createTopic(broker, "t", 2));
  const keys = Array.from({ length: objectCount }, (_, index) => `data/${broker.brokerEpoch}-${index}`);
  for (const [index, key] of keys.entries()) {
    await store.put(`${broker.image.clusterId}/${key}`, new Uint8Array(9));
    const more = { hasCheckpoint: index === objectCount - 1 };
    const ranges = [0, 1].map((partition) => commitRange(topicId, partition, 10 * index, 10 * index + 10, more));
    await drive(clock, broker.commitObject(objectCommit(key, index + 1, ranges)));
  }
  const replacementOf = (partition: number, from: number, to: number, more: Partial<Replacement> = {}): Replacement => ({
    stream: { topicId, partition },
    baseOffset: 10 * from,
    endOffset: 10 * to,
    maxTimestampMs: 5,
    sizeBytes: 7,
    objectKeys: keys.slice(from, to),
    checkpointKey: undefined,
    ...more,
  });
  const replace = (objectKey: string, ...replacements: Replacement[]) =>
    drive(clock, broker.replaceRanges({ objectKey, objectSizeBytes: 100, replacements }));
  return { clock, store, broker, topicId, keys, replacementOf, replace };
}

const rangesOf = (broker: BrokerMetadata, topicId: string, partition: number): string[] =>
  [...(broker.image.getPartitionState(topicId, partition)?.ranges ?? [])].map(
    ({ baseOffset, endOffset, object }) => `${baseOffset}-${endOffset} ${object.key}`,
  );

test("ranges and checkpoints move, and a snapshot gives the same image as the log", async () => {
  const { clock, store, broker, topicId, keys, replacementOf, replace } = await startWorld(4);
  const outcome = await replace("data/1-m", replacementOf(0, 1, 4, { checkpointKey: keys[3] }), replacementOf(1, 0, 2));
  expect(outcome).toEqual([true, true]);
  expect(rangesOf(broker, topicId, 0)).toEqual([`0-10 ${keys[0]}`, "10-40 data/1-m"]);
  expect(rangesOf(broker, topicId, 1)).toEqual(["0-20 data/1-m", `20-30 ${keys[2]}`, `30-40 ${keys[3]}`]);
  expect(broker.image.getPartitionState(topicId, 0)?.checkpoint).toMatchObject({ object: { key: "data/1-m" }, endOffset: 40 });
  expect(broker.image.parts.objects.get("data/1-m")?.references).toBe(3);
  expect(broker.image.parts.objects.get(keys[1]!)).toMatchObject({ references: 0, replacedAtMs: expect.any(Number) });
  const { hashText } = broker.image;
  await drive(clock, broker.close());
  // From the snapshot that the close has left, or from the log.
  for (const snapshotEverySlots of [1, 1_000]) {
    const again = await drive(clock, startBroker({ store, clock, seed: 2 + snapshotEverySlots, snapshotEverySlots }));
    expect(again.image.parts.objects.get(keys[1]!)?.replacedAtMs).toBeDefined();
    await drive(clock, again.close());
  }
  const log = await drive(clock, openCluster({ store, clock, seed: 9 }));
  expect(log.image.parts.objects.get("data/1-m")?.references).toBe(3);
  expect(hashText).toHaveLength(16);
});

test("each partition is judged by itself, and an object of which nothing was taken is written off", async () => {
  const { clock, broker, topicId, keys, replacementOf, replace } = await startWorld(4);
  const starts = [{ topicId, partition: 0, leaderEpoch: 0, offset: 10, releaseBelow: 0 }];
  expect(await drive(clock, broker.advanceLogStarts(starts, DEADLINE_MS))).toEqual([true]);
  expect(await replace("data/1-a", replacementOf(0, 0, 2), replacementOf(1, 0, 2))).toEqual([false, true]);
  // Others were faster; borders that are none; a topic that is gone; a checkpoint that was replaced.
  const stale = [
    replacementOf(1, 0, 2),
    replacementOf(1, 2, 3, { endOffset: 25 }),
    replacementOf(1, 0, 1, { stream: { topicId: "AAAAAAAAAAAAAAAAAAAAAA", partition: 0 } }),
    replacementOf(0, 4, 4, { checkpointKey: keys[0] }),
  ];
  expect(await replace("data/1-b", ...stale)).toEqual([false, false, false, false]);
  expect(broker.image.parts.objects.get("data/1-b")).toMatchObject({ references: 0 });
  expect(broker.image.parts.objects.get("data/1-b")?.replacedAtMs).toBeUndefined();
  // A checkpoint alone moves as well.
  expect(await replace("data/1-c", replacementOf(0, 4, 4, { checkpointKey: keys[3] }))).toEqual([true]);
  expect(broker.image.getPartitionState(topicId, 0)?.checkpoint).toMatchObject({ object: { key: "data/1-c" }, endOffset: 40 });
});

test("replaced objects stay for a day, other garbage for the grace period", async () => {
  const { clock, store, broker, replacementOf, replace } = await startWorld(3);
  await replace("data/1-m", replacementOf(0, 0, 2), replacementOf(1, 0, 2));
  await drive(clock, broker.writeOffObject("data/1-lost"));
  const left = async (): Promise<number> => (await store.list(`${broker.image.clusterId}/data/`)).objects.length;
  await drive(clock, clock.sleep(3 * GRACE_MS), 60_000);
  expect(broker.image.parts.objects.get("data/1-lost")).toBeUndefined();
  expect(await left()).toBe(3);
  await drive(clock, clock.sleep(DAY_MS + GRACE_MS), 60_000);
  expect(await left()).toBe(1);
  expect(broker.image.parts.garbage.size).toBe(0);
});
