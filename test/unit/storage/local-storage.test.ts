/** The storage room as a whole, on its plain paths. */

import { expect, spyOn, test } from "bun:test";
import { LocalStream } from "../../../src/storage/stream/local-stream.ts";
import type { Lsn, Stream, StreamId } from "../../../src/storage/types.ts";
import { BATCH_ENTRY_KIND } from "../../../src/storage/wal/wal.ts";
import { type RecoveredEntry, toRuns } from "../support/recovered-entries.ts";
import { TrackedObjects } from "../support/tracked-objects.ts";
import { verifySegment } from "../support/verify-segment.ts";
import {
  crc32c,
  drive,
  expectBatches,
  type ModelBatch,
  makeBatch,
  NO_LIMIT,
  openStream,
  openWorld,
  STREAM_A,
  STREAM_B,
  settleTurns,
  syncJobs,
  tryAppendBatch,
} from "./storage-harness.ts";

test("a batch is appended, durable, uploaded, committed, and read back from ring and object", async () => {
  const world = await openWorld();
  world.metadata.add(STREAM_A);
  const stream = openStream(world, STREAM_A);
  const released: number[] = [];
  world.storage.onReleased((streams: readonly Stream[]) => released.push(...streams.map((each) => each.durableEndOffset)));
  const model: ModelBatch[] = [makeBatch(0, 5, 100, 300), makeBatch(5, 1, 90, 400)];
  for (const batch of model) expect(tryAppendBatch(world, stream, batch)).toBe(true);
  expect(stream.nextOffset).toBe(6);
  expect(stream.durableEndOffset).toBe(0);
  expect(stream.tryRead(0, NO_LIMIT)?.sizeBytes).toBe(0);

  await drive(world.clock, world.storage.whenDurable());
  expect(released).toEqual([6]);
  const slice = stream.tryRead(2, NO_LIMIT);
  if (slice === undefined) throw new Error("the ring has it");
  expect(await expectBatches(slice, model, 2)).toBe(2);

  await drive(world.clock, world.storage.flushToObjects());
  expect(stream.committedEndOffset).toBe(6);
  expect(world.metadata.commits).toHaveLength(1);
  const commit = world.metadata.commits[0];
  expect(commit?.ranges).toEqual([
    { stream: STREAM_A, leaderEpoch: 3, baseOffset: 0, endOffset: 6, maxTimestampMs: 100, sizeBytes: 700, hasCheckpoint: false },
  ]);
  expect(commit?.walCommitted.lsn).toBe(world.wal.headLsn);
  const object = await world.store.get(commit?.objectKey ?? "");
  if (object === undefined) throw new Error("the object is there");
  expect(object.length).toBe(commit?.objectSizeBytes ?? -1);
  expect((await verifySegment("x", object, crc32c, syncJobs)).batches).toBe(2);

  // A new owner without the WAL's bytes reads the same from the object.
  const other = await openWorld({ from: world, deviceBlocks: 256, wal: { getCommittedPosition: () => undefined } });
  const reader = openStream(other, STREAM_A);
  expect(reader.tryRead(0, NO_LIMIT)).toBeUndefined();
  expect(await expectBatches(await drive(world.clock, reader.read(2, NO_LIMIT)), model, 2)).toBe(2);
  expect(other.storage.heldBytes).toBe(0);
  expect(world.storage.heldBytes).toBe(0);
});

test("an idle broker uploads nothing and arms no timer", async () => {
  const world = await openWorld();
  world.metadata.add(STREAM_A);
  const stream = openStream(world, STREAM_A);
  await world.clock.advance(100_000);
  expect(world.metadata.commits).toHaveLength(0);
  tryAppendBatch(world, stream, makeBatch(0, 1, 1, 100));
  await settleTurns(world.clock);
  expect(world.metadata.commits).toHaveLength(0);
  await world.clock.advance(1_000);
  await settleTurns(world.clock);
  expect(world.metadata.commits).toHaveLength(1);
  await world.clock.advance(100_000);
  await settleTurns(world.clock);
  expect(world.metadata.commits).toHaveLength(1);
});

test("a payload of uploadSizeBytes is cut without waiting for the interval", async () => {
  const world = await openWorld();
  world.metadata.add(STREAM_A);
  world.metadata.add(STREAM_B);
  const a = openStream(world, STREAM_A);
  const b = openStream(world, STREAM_B);
  for (let i = 0; i < 8; i += 1) {
    tryAppendBatch(world, a, makeBatch(i, 1, i, 4500));
    tryAppendBatch(world, b, makeBatch(i, 1, i, 4500));
    await settleTurns(world.clock, 3);
  }
  await settleTurns(world.clock);
  expect(world.metadata.commits.map(({ ranges }) => ranges.map(({ stream }) => stream))).toEqual([[STREAM_A], [STREAM_B]]);
  expect(a.committedEndOffset).toBe(8);
});

test("a checkpoint is taken at the cut and read back; a drain forces one", async () => {
  const world = await openWorld();
  world.metadata.add(STREAM_A);
  const forced: boolean[] = [];
  const stream = openStream(world, STREAM_A, {
    checkpointSource: {
      takeCheckpoint: (force) => {
        forced.push(force);
        return force ? new TextEncoder().encode(`state after ${stream.nextOffset}`) : undefined;
      },
    },
  });
  tryAppendBatch(world, stream, makeBatch(0, 3, 1, 100));
  await world.clock.advance(1_000);
  await settleTurns(world.clock);
  expect(forced).toEqual([false]);
  expect(await drive(world.clock, world.storage.readCheckpoint(STREAM_A))).toBeUndefined();
  tryAppendBatch(world, stream, makeBatch(3, 4, 1, 100));
  await drive(world.clock, world.storage.flushToObjects());
  expect(forced).toEqual([false, true]);
  expect(world.metadata.getCheckpoint(STREAM_A)?.endOffset).toBe(7);
  const bytes = await drive(world.clock, world.storage.readCheckpoint(STREAM_A));
  expect(new TextDecoder().decode(bytes)).toBe("state after 7");
});

test("streams that were uploaded one by one leave nothing for the next start to scan, once the position is committed", async () => {
  const world = await openWorld({ streams: [STREAM_A, STREAM_B], storage: { uploadIntervalMs: 1_000_000 } });
  for (const id of [STREAM_A, STREAM_B]) expect(tryAppendBatch(world, openStream(world, id), makeBatch(0, 1, 1, 100))).toBe(true);
  for (const id of [STREAM_A, STREAM_B]) {
    await drive(
      world.clock,
      world.storage.flushStreams([id], () => {}, new AbortController().signal),
    );
  }
  expect(world.storage.isAllCommitted([STREAM_A, STREAM_B])).toBe(true);
  expect(world.metadata.walCommitted?.lsn ?? 0).toBe(0);
  await drive(world.clock, world.storage.commitPosition());
  expect(world.metadata.walCommitted?.lsn).toBe(world.wal.headLsn);
  const { length } = world.metadata.commits;
  await drive(world.clock, world.storage.commitPosition());
  expect(world.metadata.commits).toHaveLength(length);
  expect((await openWorld({ from: world, device: world.device })).opened.recovered).toEqual([]);
});

test.each([
  ["nobody waits for it", false, 3],
  ["somebody waits", true, 2],
])("an upload is copied in groups, which are larger when somebody waits: %s", async (_, isWaitedFor, groups) => {
  const storage = { uploadIntervalMs: 1_000_000, uploadSizeBytes: 8 << 20 };
  const world = await openWorld({ deviceBlocks: 4096, ringBlocks: 2048, storage });
  world.metadata.add(STREAM_A);
  const stream = openStream(world, STREAM_A);
  for (let count = 0; count < 600; count++) {
    const batch = { ...makeBatch(stream.nextOffset, 1, 1, 10_000) };
    batch.bytes[0] = 1;
    expect(tryAppendBatch(world, stream, batch)).toBe(true);
    await settleTurns(world.clock, 1);
  }
  await drive(world.clock, world.storage.whenDurable());
  const copy = spyOn(world.jobs, "copySpans");
  if (isWaitedFor) await drive(world.clock, world.storage.flushToObjects());
  else {
    await world.clock.advance(1_000_000);
    await settleTurns(world.clock, 100);
  }
  expect(world.storage.isAllCommitted([STREAM_A])).toBe(true);
  expect(copy.mock.calls.filter(([source]) => source === world.wal.ringMemory)).toHaveLength(groups);
});

test("the checkpoints of all streams of an object come with its index", async () => {
  const ids = Array.from({ length: 20 }, (_, partition) => ({ ...STREAM_A, partition }));
  const writer = await openWorld({ streams: ids });
  for (const id of ids) {
    const state = new TextEncoder().encode(`state of ${id.partition}`);
    const stream = openStream(writer, id, { checkpointSource: { takeCheckpoint: () => (id.partition % 3 === 0 ? undefined : state) } });
    expect(tryAppendBatch(writer, stream, makeBatch(0, 1, 1, 100))).toBe(true);
  }
  await drive(writer.clock, writer.storage.flushToObjects());

  const reader = await openWorld({ from: writer, device: writer.device });
  const reads = [spyOn(reader.store, "get"), spyOn(reader.store, "getTail")];
  const read = (id: StreamId) => reader.storage.readCheckpoint(id).then((bytes) => bytes && new TextDecoder().decode(bytes));
  const states = await drive(reader.clock, Promise.all(ids.map(read)));
  expect(states).toEqual(ids.map(({ partition }) => (partition % 3 === 0 ? undefined : `state of ${partition}`)));
  expect(reads.map(({ mock }) => mock.calls.length)).toEqual([0, 1]);
});

test("a slice of the tail is copied in pieces, in any order, across batches", async () => {
  const world = await openWorld();
  world.metadata.add(STREAM_A);
  const stream = openStream(world, STREAM_A);
  const model = [300, 1, 77, 4_000, 512].map((length, i) => makeBatch(i, 1, i, length));
  for (const batch of model) tryAppendBatch(world, stream, batch);
  await drive(world.clock, world.storage.whenDurable());
  const slice = stream.tryRead(0, NO_LIMIT);
  if (slice === undefined) throw new Error("the ring has it");
  const whole = Buffer.concat(model.map((batch) => batch.bytes));
  expect(slice.sizeBytes).toBe(whole.length);
  for (let i = 0; i < 500; i += 1) {
    const from = world.random.nextInt(whole.length);
    const length = 1 + world.random.nextInt(whole.length - from);
    const target = new Uint8Array(length + 10);
    expect(slice.tryCopy(from, length, target, 5)).toBe(true);
    expect(Buffer.compare(target.subarray(5, 5 + length), whole.subarray(from, from + length))).toBe(0);
  }
  slice.release();
  expect(() => slice.tryCopy(0, 1, new Uint8Array(1), 0)).toThrow("after its release");
});

/** A storage whose WAL held a batch of each of `count` streams. */
async function openRecovered(count: number) {
  const streams = Array.from({ length: count }, (_, partition) => ({ ...STREAM_A, partition }));
  const recovered = toRuns(
    streams.map((stream): RecoveredEntry => {
      const location = { lsn: 0 as Lsn, ringBlock: -1, offset: 100 * stream.partition, length: 100 };
      return { baseOffset: 0, lastOffset: 4, maxTimestampMs: 1, leaderEpoch: 3, stream, kind: BATCH_ENTRY_KIND, location };
    }),
  );
  const options: { storage?: { readonly recovered: typeof recovered } } = { storage: { recovered } };
  const world = await openWorld(Object.assign(options, { streams }));
  // The harness keeps its options.
  delete options.storage;
  const found = new TrackedObjects();
  for (const run of recovered) for (const each of [run, run.heads]) found.add(each);
  return { world, streams, found };
}

test("what recovery found is not held any longer than until its streams are open and replayed", async () => {
  const { world, streams, found } = await openRecovered(500);
  for (const id of streams) {
    const stream = openStream(world, id);
    expect([stream.nextOffset, stream.recoveredHeads.length]).toEqual([5, 1]);
    stream.dropRecoveredHeads();
  }
  expect(await found.shareHeld()).toBeLessThan(0.1);
  expect(world.storage.getRecoveredStreams()).toEqual([]);
});

test("a stream that is closed, and all of it in objects, is not held any longer", async () => {
  const world = await openWorld();
  const logs = new TrackedObjects();
  // The runtime itself may hold a handful, which must stay well below a tenth.
  for (let partition = 0; partition < 240; partition++) {
    const id = { ...STREAM_A, partition };
    world.metadata.add(id);
    const stream = openStream(world, id);
    if (!(stream instanceof LocalStream)) throw new Error("a stream of LocalStorage");
    logs.add(stream.log);
    expect(tryAppendBatch(world, stream, makeBatch(0, 1, 1, 100))).toBe(true);
    // Some are closed before their upload, some after it.
    if (partition % 2 === 0) await drive(world.clock, world.storage.flushToObjects());
    world.storage.closeStream(id);
  }
  await drive(world.clock, world.storage.flushToObjects());
  expect(await logs.shareHeld()).toBeLessThan(0.1);
  expect(world.storage.heldBytes).toBe(0);
});

test("a fenced process does not open a stream under a later leader epoch while it has records that were never committed", async () => {
  const world = await openWorld();
  world.metadata.add(STREAM_A);
  expect(tryAppendBatch(world, openStream(world, STREAM_A), makeBatch(0, 10, 1, 100))).toBe(true);
  world.storage.closeStream(STREAM_A);
  expect(() => openStream(world, STREAM_A, { leaderEpoch: 5 })).toThrow(expect.objectContaining({ code: "stream-not-settled" }));
  expect(world.storage.isAllCommitted([STREAM_A])).toBe(false);
});
