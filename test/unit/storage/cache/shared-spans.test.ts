/** A new owner reads the last object of the old one, in which each of many streams has a small block. */
import { expect, test } from "bun:test";
import { ManualClock } from "../../support/manual-clock.ts";
import { GateStore } from "../gate-store.ts";
import { drive, expectBatches, makeBatch, NO_LIMIT, openStream, openWorld, STREAM_A, tryAppendBatch } from "../storage-harness.ts";

const BATCH_BYTES = 16 * 1024;

async function takeOver(streamCount: number, blockCacheBytes = 16 << 20) {
  const store = new GateStore(new ManualClock());
  const ids = Array.from({ length: streamCount }, (_, partition) => ({ ...STREAM_A, partition }));
  const storage = { uploadSizeBytes: 64 << 20, segmentZstdLevel: 0, blockCacheBytes, catchUpMemoryBytes: 8 << 20 };
  const sizes = { deviceBlocks: 4_096, ringBlocks: 1_024, wal: { maxCommitBytes: 256 * 1024 }, storage };
  const old = await openWorld({ ...sizes, streams: ids, makeStore: () => store });
  // Each stream has bytes of its own.
  const batches = ids.map(({ partition }) => makeBatch(0, 1, 0, Math.max(BATCH_BYTES, 600_000 / streamCount) + partition));
  for (const [at, id] of ids.entries()) expect(tryAppendBatch(old, openStream(old, id), batches[at]!)).toBe(true);
  await drive(old.clock, old.storage.flushToObjects());
  await drive(old.clock, old.storage.close());
  const world = await openWorld({ ...sizes, device: old.device, from: old });
  const streams = ids.map((id) => openStream(world, id));
  const read = async (at: number) => {
    const slice = await drive(world.clock, streams[at]!.read(0, { ...NO_LIMIT, maxBytes: 1 }));
    expect(await expectBatches(slice, [batches[at]!], 0)).toBe(1);
  };
  return { store, world, read, readAll: () => Promise.all(ids.map((_, at) => read(at))) };
}

test("the index, the first stream's block and the whole object are three requests for all streams", async () => {
  const { store, world, readAll } = await takeOver(40);
  await readAll();
  expect(store.rangedReads).toBe(3);
  expect(world.storage.heldBytes).toBe(0);
});

test("a reader of one stream does not pay for the others", async () => {
  const { store, read } = await takeOver(40);
  const get = store.get.bind(store);
  const sizes: number[] = [];
  store.get = (key, range, options) => {
    sizes.push(range!.end - range!.start);
    return get(key, range, options);
  };
  await read(5);
  expect(sizes).toHaveLength(1);
  expect(sizes[0]).toBeLessThan(2 * BATCH_BYTES);
});

test.each([
  ["has few streams", 4, 16 << 20],
  ["is too large for the cache", 40, 4 << 20],
])("an object that %s is read block by block", async (_name, streamCount, blockCacheBytes) => {
  const { store, readAll } = await takeOver(streamCount, blockCacheBytes);
  await readAll();
  expect(store.rangedReads).toBe(1 + streamCount);
});

test("a request that failed is not remembered", async () => {
  const { store, world, read } = await takeOver(40);
  await read(0);
  store.failReads = 1;
  await expect(read(1)).rejects.toMatchObject({ code: "store-unavailable" });
  await read(1);
  await read(2);
  expect(world.storage.heldBytes).toBe(0);
});

test("a block that was damaged on its way is refused, and read again", async () => {
  const { store, read } = await takeOver(40);
  await read(0);
  const get = store.get.bind(store);
  store.get = async (key, range, options) => {
    store.get = get;
    return (await get(key, range, options))?.map((byte) => byte ^ 1);
  };
  await expect(read(1)).rejects.toMatchObject({ code: "segment-damaged" });
  await read(1);
});
