/** A new owner reads the last object of the old one, in which each of many streams has a small block. */
import { expect, test } from "bun:test";
import { ManualClock } from "../../support/manual-clock.ts";
import { GateStore } from "../gate-store.ts";
import { drive, expectBatches, makeBatch, NO_LIMIT, openStream, openWorld, STREAM_A, tryAppendBatch } from "../storage-harness.ts";

const BATCH_BYTES = 4 * 1024;
/** Their blocks fill ten spans. The last two are also returned with the index. */
const STREAMS = 280;

async function takeOver({ blockCacheBytes = 16 << 20, getBytes = (_partition: number) => BATCH_BYTES } = {}) {
  const store = new GateStore(new ManualClock());
  const ids = Array.from({ length: STREAMS }, (_, partition) => ({ ...STREAM_A, partition }));
  const storage = { uploadSizeBytes: 64 << 20, segmentZstdLevel: 0, blockCacheBytes, catchUpMemoryBytes: 8 << 20 };
  const shape = { deviceBlocks: 8_192, ringBlocks: 4_096, wal: { maxCommitBytes: 256 * 1024 }, storage };
  const old = await openWorld({ ...shape, streams: ids, makeStore: () => store });
  // Each stream has bytes of its own.
  const batches = ids.map(({ partition }) => makeBatch(0, 1, 0, getBytes(partition) + partition));
  for (const [at, id] of ids.entries()) expect(tryAppendBatch(old, openStream(old, id), batches[at]!)).toBe(true);
  await drive(old.clock, old.storage.flushToObjects());
  await drive(old.clock, old.storage.close());
  const world = await openWorld({ ...shape, device: old.device, from: old });
  const get = store.get.bind(store);
  const sizes: number[] = [];
  store.get = (key, range, options) => {
    sizes.push(range!.end - range!.start);
    return get(key, range, options);
  };
  const streams = ids.map((id) => openStream(world, id));
  const read = async (at: number) => {
    const slice = await drive(world.clock, streams[at]!.read(0, { ...NO_LIMIT, maxBytes: 1 }));
    expect(await expectBatches(slice, [batches[at]!], 0)).toBe(1);
  };
  return { store, world, sizes, read, readAll: () => Promise.all(ids.map((_, at) => read(at))) };
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

test("a span takes two requests for all its streams: the first stream's block, and the whole span", async () => {
  const { world, sizes, readAll } = await takeOver();
  await readAll();
  expect(sizes.map((bytes) => (bytes < 2 * BATCH_BYTES ? "block" : "span"))).toEqual(Array(8).fill(["block", "span"]).flat());
  expect(world.storage.heldBytes).toBe(0);
});

test("a reader of one stream does not pay for the others", async () => {
  const { sizes, read } = await takeOver();
  await read(5);
  expect(sizes).toHaveLength(1);
  expect(sizes[0]).toBeLessThan(2 * BATCH_BYTES);
});

test("the readers of slow streams do not download the blocks of a fast one between them", async () => {
  const { sizes, read } = await takeOver({ getBytes: (partition) => (partition === 10 ? 200_000 : BATCH_BYTES) });
  for (let at = 0; at < 20; at++) if (at !== 10) await read(at);
  expect(sizes).toHaveLength(4);
  expect(sum(sizes)).toBeLessThan(128 * 1024 + 14 * BATCH_BYTES);
});

test("spans that push each other out of the cache are not downloaded for each block", async () => {
  const { sizes, read } = await takeOver({ blockCacheBytes: 560 * 1024 });
  for (let at = 0; at < 26; at++) for (const first of [0, 32, 63]) await read(first + at);
  const [spanCount, readCount] = [3, 3 * 26];
  expect(sum(sizes)).toBeLessThan(spanCount * 128 * 1024 + readCount * (2 * BATCH_BYTES + 9 * 1024));
});

test("a request that failed is not remembered", async () => {
  const { store, world, read } = await takeOver();
  await read(0);
  store.failReads = 1;
  await expect(read(1)).rejects.toMatchObject({ code: "store-unavailable" });
  await read(1);
  await read(2);
  expect(world.storage.heldBytes).toBe(0);
});

test("a block that was damaged on its way is refused, and read again", async () => {
  const { store, read } = await takeOver();
  await read(0);
  const get = store.get.bind(store);
  store.get = async (key, range, options) => {
    store.get = get;
    return (await get(key, range, options))?.map((byte) => byte ^ 1);
  };
  await expect(read(1)).rejects.toMatchObject({ code: "segment-damaged" });
  await read(1);
});
