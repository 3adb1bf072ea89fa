/** Uploads give large ranges objects of their own. In these tests an object has 64 KiB, so a range is large from 8 KiB on. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import type { LocalStorageOptions } from "../../../../src/storage/local-storage.ts";
import { tryReadUploadProof } from "../../../../src/storage/upload/object-keys.ts";
import { drive, makeBatch, openStream, openWorld, settleTurns, TOPIC_A, tryAppendBatch } from "../storage-harness.ts";

async function open(storage: Partial<LocalStorageOptions> = {}) {
  const ids = Array.from({ length: 12 }, (_, partition) => ({ topicId: TOPIC_A, partition }));
  const world = await openWorld({ streams: ids, deviceBlocks: 2_048, ringBlocks: 256, storage });
  const streams = ids.map((id) => openStream(world, id));
  /** So many batches of 1 KiB to the first partitions. */
  const append = async (...kibibytes: readonly number[]): Promise<void> => {
    for (const [partition, count] of kibibytes.entries()) {
      const stream = streams[partition]!;
      for (let at = 0; at < count; at++) expect(tryAppendBatch(world, stream, makeBatch(stream.nextOffset, 1, 1, 1_024))).toBe(true);
    }
    await settleTurns(world.clock);
  };
  const waitInterval = async (): Promise<void> => {
    await world.clock.advance(1_000);
    await settleTurns(world.clock);
  };
  const listObjects = () => world.metadata.commits.map(({ ranges }) => ranges.map(({ stream }) => stream.partition));
  return { ...world, append, waitInterval, listObjects };
}

test("large ranges are alone and small ones share an object, all in one slot; the WAL's position follows with the next cut", async () => {
  const { append, waitInterval, listObjects, metadata, wal, clock } = await open();
  await append(7, 8, 1, 20);
  await waitInterval();
  expect(listObjects()).toEqual([[1], [3], [0, 2]]);
  expect([metadata.slotCount, metadata.walCommitted?.lsn]).toEqual([1, 0]);
  const { headLsn } = wal;
  await append(8, 8);
  await waitInterval();
  expect([metadata.slotCount, metadata.walCommitted?.lsn]).toEqual([2, headLsn]);
  // Nothing more is appended.
  await waitInterval();
  expect([metadata.slotCount, wal.usedBlocks]).toEqual([3, 0]);
  await clock.advance(60_000);
  expect(metadata.slotCount).toBe(3);
});

test("a key names the slot that was known at the last cut which its commit completes", async () => {
  const { append, waitInterval, metadata } = await open();
  for (const [slot, ...kibibytes] of [
    [5, 1],
    [6, 8, 8],
    [7, 1],
  ]) {
    await append(...kibibytes);
    metadata.imageSlot = slot!;
    await waitInterval();
  }
  expect(metadata.commits.map(({ objectKey }) => tryReadUploadProof(objectKey))).toEqual([
    { slot: 5, endsCut: true },
    { slot: 5, endsCut: false },
    { slot: 5, endsCut: false },
    { slot: 7, endsCut: true },
  ]);
});

test("a flush moves a position that the last cut has left behind", async () => {
  const { append, waitInterval, storage, wal, clock } = await open();
  await append(8, 8);
  await waitInterval();
  await drive(clock, storage.flushToObjects());
  expect(wal.usedBlocks).toBe(0);
});

test("a cut of full size moves the position at once, with a second slot", async () => {
  const { append, metadata, wal } = await open();
  await append(16, 16, 16, 16);
  expect(metadata.commits.map(({ walCommitted }): number => walCommitted.lsn)).toEqual([0, 0, 0, wal.headLsn]);
  expect([metadata.slotCount, wal.usedBlocks]).toEqual([2, 0]);
});

test.each([
  ["small", 8],
  ["full", 32],
])("if the log refuses one object of a %s cut, the WAL keeps all records", async (_name, kibibytes) => {
  const { append, waitInterval, metadata, wal, storage } = await open();
  const commitObject = metadata.commitObject.bind(metadata);
  const refusal = new Trouble({ code: "commit-base-mismatch", message: "refused", retryable: false });
  metadata.commitObject = (commit) => (commit.ranges[0]?.stream.partition === 0 ? Promise.reject(refusal) : commitObject(commit));
  await append(kibibytes, kibibytes, kibibytes);
  await waitInterval();
  await waitInterval();
  expect(storage.state.kind).toBe("failed");
  expect([metadata.walCommitted?.lsn, wal.usedBlocks]).toEqual([0, wal.headLsn]);
});

test("only the commits that failed are sent again", async () => {
  const { append, waitInterval, metadata, listObjects } = await open();
  const commitObject = metadata.commitObject.bind(metadata);
  const busy = new Trouble({ code: "metadata-busy", message: "busy", retryable: true });
  let calls = 0;
  metadata.commitObject = (commit) => (++calls === 3 ? Promise.reject(busy) : commitObject(commit));
  await append(8, 8, 8);
  await waitInterval();
  await waitInterval();
  expect(listObjects().slice(0, 3)).toEqual([[0], [1], [2]]);
});

test("small uploads that somebody waits for are not divided", async () => {
  const flushed = await open();
  await flushed.append(8, 8, 1);
  await drive(flushed.clock, flushed.storage.flushToObjects());
  const evacuated = await open({ isUrgent: true });
  await evacuated.append(32, 32, 1);
  expect([flushed.listObjects(), evacuated.listObjects()]).toEqual([[[0, 1, 2]], [[0, 1, 2]]]);
});

test.each([
  ["waits until its ranges are large", 512, 12],
  ["does not wait if they cannot become large", 80, 0],
])("a cut by size %s", async (_name, roomKibibytes, aloneCount) => {
  const { append, clock, listObjects } = await open({ cutRoom: { maxBytes: roomKibibytes * 1_024, ringBytes: 1 << 20 } });
  for (let round = 0; round < 9; round++) {
    await append(...Array<number>(12).fill(2));
    await clock.advance(100);
  }
  await settleTurns(clock);
  expect(listObjects().length).toBeGreaterThan(0);
  expect(listObjects().filter(({ length }) => length === 1)).toHaveLength(aloneCount);
});

test("while memory is scarce, small ranges share smaller objects, each with neighbouring streams", async () => {
  const { append, listObjects, store, clock } = await open();
  const createOnce = store.createOnce.bind(store);
  const gate = Promise.withResolvers<void>();
  store.createOnce = (key, bytes) => gate.promise.then(() => createOnce(key, bytes));
  // Each cut takes 208 KiB of 768.
  for (let round = 0; round < 4; round++) await append(...Array<number>(12).fill(6));
  gate.resolve();
  await settleTurns(clock, 200);
  const all = Array.from({ length: 12 }, (_, partition) => partition);
  expect(listObjects()).toEqual([all, all, all, all.slice(0, 6), all.slice(6)]);
});

test("a long tail that somebody waits for is sent as several objects at once, and a hand-over follows the last commit", async () => {
  const ids = [0, 1, 2].map((partition) => ({ topicId: TOPIC_A, partition }));
  const storage = { uploadSizeBytes: 64 << 20, segmentZstdLevel: 0 };
  const world = await openWorld({ streams: ids, deviceBlocks: 32_768, ringBlocks: 1_024, wal: { maxCommitBytes: 1 << 20 }, storage });
  const streams = ids.map((id) => openStream(world, id));
  for (let batch = 0; batch < 132; batch++) {
    const stream = streams[batch % 3]!;
    expect(tryAppendBatch(world, stream, makeBatch(stream.nextOffset, 1, 1, 256 * 1_024))).toBe(true);
    await settleTurns(world.clock, 3);
  }
  const { metadata } = world;
  const committedBefore: number[] = [];
  const onCommitting = (): void => void committedBefore.push(metadata.commits.length);
  await drive(world.clock, world.storage.flushStreams(ids, onCommitting, new AbortController().signal));
  expect(metadata.commits.map(({ ranges }) => ranges.length)).toEqual([1, 1, 1]);
  expect([committedBefore, metadata.slotCount, world.storage.isAllCommitted(ids)]).toEqual([[2], 2, true]);
});
