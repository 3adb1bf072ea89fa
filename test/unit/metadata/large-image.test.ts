/** What keeps the cost of a very large image down: its counts, the changes of a slot, crowding, and snapshots in steps. */
import { expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { getCutMsPerRange, isCrowded } from "../../../src/metadata/crowding.ts";
import { ClusterImage } from "../../../src/metadata/image.ts";
import { encodeChunks } from "../../../src/metadata/log/snapshot-format.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { makeImage } from "../support/make-image.ts";
import { openLog, propose, registered, topicCreated, uuid } from "./metadata-harness.ts";

const clock = new SystemClock();

/** The `number`th range of each of these partitions of topic 1. */
function commit(number: number, partitions: readonly number[]): MetadataRecord {
  const offsets = { baseOffset: number, endOffset: number + 1, maxTimestampMs: 0, sizeBytes: 1, hasCheckpoint: true };
  const ranges = partitions.map((partition) => ({ topicId: uuid(1), partition, leaderEpoch: 0, ...offsets }));
  return {
    type: "object-committed",
    objectKey: `data/1-${number}`,
    sizeBytes: 9,
    nodeId: 1,
    walId: "wal-1",
    walCommitted: undefined,
    ranges,
  };
}

test("a slot names the partitions that it has changed, and all of them if it adds or deletes some", async () => {
  const log = await openLog(new MemoryStore(clock), clock);
  const listAfter = async (...records: MetadataRecord[]): Promise<readonly number[]> => {
    const before = log.image;
    await propose(log, 1, ...records);
    return log.image.listChangedPartitions(before, uuid(1));
  };
  expect(await listAfter(registered(1), topicCreated(1, 3))).toEqual([0, 1, 2]);
  const created = log.image;
  expect(await listAfter(commit(0, [2, 0]))).toEqual([0, 2]);
  expect(await listAfter(commit(1, [2]))).toEqual([2]);
  expect(log.image.listChangedPartitions(created, uuid(1))).toEqual([0, 1, 2]);
  const added: MetadataRecord = { type: "partitions-added", topicId: uuid(1), placements: [{ nodeId: 1, walId: "wal-1", count: 1 }] };
  expect(await listAfter(added, commit(2, [2]))).toEqual([0, 1, 2, 3]);
  expect(await listAfter(commit(3, [2]), { type: "topic-deleted", topicId: uuid(1) })).toEqual([0, 1, 2, 3]);
});

test("the count of ranges follows commits, retention and deletion", async () => {
  const log = await openLog(new MemoryStore(clock), clock);
  await propose(log, 1, registered(1), topicCreated(1, 2), commit(0, [0, 1]), commit(1, [0, 1]), commit(2, [0]));
  expect(log.image.countRanges()).toBe(5);
  await propose(log, 1, { type: "log-start-offset", topicId: uuid(1), partition: 0, offset: 2 });
  expect(log.image.countRanges()).toBe(3);
  await propose(log, 1, { type: "topic-deleted", topicId: uuid(1) });
  expect(log.image.countRanges()).toBe(0);
});

test("a large topic is written in many steps and several chunks, and is loaded as it was", async () => {
  const store = new MemoryStore(clock);
  const log = await openLog(store, clock);
  const all = Array.from({ length: 20_000 }, (_, index) => index);
  await propose(log, 1, registered(1), topicCreated(1, all.length), commit(0, all), commit(1, all), commit(2, all));
  const steps = [...encodeChunks(log.image, () => 0)];
  expect(steps.length).toBeGreaterThan(150);
  expect(steps.filter((step) => step !== undefined).length).toBe(4);
  await log.takeSnapshot();
  const { image, snapshots } = await openLog(store, clock);
  expect([snapshots.newestSlot, image.hash, image.countRanges()]).toEqual([1, log.image.hash, 60_000]);
  const listRanges = (of: ClusterImage) => all.filter((at) => at % 97 === 0).map((at) => [...of.getPartitionState(uuid(1), at)!.ranges]);
  expect(listRanges(image)).toEqual(listRanges(log.image));
}, 300_000);

test("a cluster is crowded with very many partitions and ranges, and its brokers then share 10,000 ranges a second", () => {
  const make = (partitionsPerBroker: number, rangeCount: number): ClusterImage => {
    const partitionCounts = new Map(Array.from({ length: 100 }, (_, index) => [`wal-${index}`, partitionsPerBroker]));
    return new ClusterImage({ ...makeImage({ brokers: [] }).parts, partitionCounts, rangeCount });
  };
  const images = [make(1_000, 1_000_000), make(100, 9_000_000), make(1_000, 1_000_001)];
  expect(images.map(isCrowded)).toEqual([false, false, true]);
  expect(images.map(getCutMsPerRange)).toEqual([0, 0, 10]);
});
