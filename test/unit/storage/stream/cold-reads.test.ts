/** Consumers far behind, on a store whose answers take time: how many requests they wait for in a row, and how many they cause. */
import { expect, test } from "bun:test";
import type { Clock } from "../../../../src/base/clock.ts";
import type { GetOptions } from "../../../../src/objectstore/object-store.ts";
import type { Stream } from "../../../../src/storage/types.ts";
import { GateStore } from "../gate-store.ts";
import { pageOut, readPagesFrom } from "../paged-stream.ts";
import {
  drive,
  expectBatches,
  type ModelBatch,
  makeBatch,
  NO_LIMIT,
  openStream,
  openWorld,
  settleTurns,
  TOPIC_A,
  tryAppendBatch,
} from "../storage-harness.ts";

const GET_MS = 20;
/** A smaller block would share its request with those of other streams (`cache/shared-spans.test.ts`). */
const BATCH_BYTES = 33_000;
const ONE_BATCH = { ...NO_LIMIT, maxBytes: BATCH_BYTES };

class SlowStore extends GateStore {
  readonly #clock: Clock;
  running = 0;
  mostRunning = 0;

  constructor(clock: Clock) {
    super(clock);
    this.#clock = clock;
  }

  override async get(key: string, range?: { start: number; end: number }, options?: GetOptions) {
    await this.#wait();
    return super.get(key, range, options);
  }

  override async getTail(key: string, lengthBytes: number) {
    await this.#wait();
    return super.getTail(key, lengthBytes);
  }

  async #wait(): Promise<void> {
    this.running += 1;
    this.mostRunning = Math.max(this.mostRunning, this.running);
    await this.#clock.sleep(GET_MS);
    this.running -= 1;
  }
}

/** Each object has one batch of each stream, and each batch is a block. The batch at offset N is in object N. */
async function openCold(streamCount: number, objects: number, blockCacheBytes = 64 << 20) {
  const ids = Array.from({ length: streamCount }, (_, partition) => ({ topicId: TOPIC_A, partition }));
  const storage = { uploadSizeBytes: 1 << 20, uploadIntervalMs: 1_000_000, segmentZstdLevel: 0 };
  const writer = await openWorld({
    deviceBlocks: 4096,
    ringBlocks: 512,
    wal: { maxCommitBytes: 256 * 1024 },
    storage,
    streams: ids,
    makeStore: (clock) => new SlowStore(clock),
  });
  const model: ModelBatch[] = Array.from({ length: objects }, (_, offset) => makeBatch(offset, 1, offset, BATCH_BYTES));
  const written = ids.map((id) => openStream(writer, id));
  for (const batch of model) {
    for (const stream of written) expect(tryAppendBatch(writer, stream, batch)).toBe(true);
    await drive(writer.clock, writer.storage.flushToObjects());
  }
  const world = await openWorld({
    from: writer,
    wal: { getCommittedPosition: () => undefined },
    storage: { blockCacheBytes, catchUpMemoryBytes: 1 << 30 },
  });
  const { clock } = world;
  const store = world.store as SlowStore;
  store.rangedReads = 0;
  const read = async (stream: Stream, offset: number): Promise<void> => {
    expect(await expectBatches(await drive(clock, stream.read(offset, ONE_BATCH)), model, offset)).toBe(1);
  };
  const idle = async (): Promise<void> => {
    do await clock.advance(GET_MS).then(() => settleTurns(clock, 40));
    while (store.running > 0);
  };
  /** How many requests in a row `work` has waited for. */
  const countInRow = async (work: () => Promise<void>): Promise<number> => {
    const startMs = clock.monotonicMs();
    await work();
    return Math.floor((clock.monotonicMs() - startMs) / GET_MS);
  };
  return { world, store, streams: ids.map((id) => openStream(world, id)), read, idle, countInRow };
}

test("a consumer of 200 small ranges waits for few requests in a row, and each object is read once", async () => {
  const { store, streams, read, countInRow } = await openCold(1, 200);
  const inRow = await countInRow(async () => {
    for (let offset = 0; offset < 200; offset += 1) await read(streams[0]!, offset);
  });
  expect(inRow).toBeLessThanOrEqual(8);
  expect(store.rangedReads).toBe(200);
});

test("through three levels of pages, a consumer waits for few more requests in a row", async () => {
  const { world, store, streams, read, countInRow } = await openCold(1, 200);
  await pageOut(world, streams[0]!.id, 32, 3);
  readPagesFrom(world);
  const inRow = await countInRow(async () => {
    for (let offset = 0; offset < 200; offset += 1) await read(streams[0]!, offset);
  });
  // Three levels at first, and each further one of the seven lowest pages.
  expect(inRow).toBeLessThanOrEqual(8 + 3 + 6);
  expect(store.rangedReads).toBe(200 + 7 + 2);
});

test("an announced read is coming, and then ready or failed", async () => {
  const { world, streams, read, idle } = await openCold(1, 6);
  const stream = streams[0]!;
  await world.store.delete([world.metadata.get(stream.id).ranges[4]!.objectKey]);
  const listReadiness = () => [0, 4].map((offset) => stream.getReadiness(offset));
  expect(listReadiness()).toEqual(["absent", "absent"]);
  for (const offset of [0, 4]) stream.announceRead(offset, ONE_BATCH);
  expect(listReadiness()).toEqual(["coming", "coming"]);
  await idle();
  expect(listReadiness()).toEqual(["ready", "failed"]);
  await expect(read(stream, 4)).rejects.toMatchObject({ code: "segment-missing" });
});

test("consumers whose windows together exceed the cache fetch no block twice", async () => {
  const { world, store, streams, read, idle } = await openCold(6, 100, 4 << 20);
  for (let offset = 0; offset < 100; offset += 1) {
    for (const stream of streams) await read(stream, offset);
    if (offset < 10) await idle();
  }
  // An object's index brings the block of one stream along.
  expect(store.rangedReads).toBe(6 * 100);
  await idle();
  expect(world.storage.heldBytes).toBe(0);
});

test("reading ahead leaves requests to the others", async () => {
  const { store, streams, idle } = await openCold(6, 100);
  for (const stream of streams) stream.announceRead(0, NO_LIMIT);
  await idle();
  expect(store.mostRunning).toBeWithin(64, 129);
});

test("an announced read waits for no request, and little more than its size is fetched", async () => {
  const { store, streams, read, idle, countInRow } = await openCold(3, 10);
  for (const stream of streams) stream.announceRead(4, ONE_BATCH);
  await idle();
  expect(store.rangedReads).toBeLessThanOrEqual(4);
  for (const stream of streams) expect(await countInRow(() => read(stream, 4))).toBe(0);
});

test("a read that has no room for its batch does not end the read-ahead", async () => {
  const { world, store, streams, read, idle } = await openCold(1, 10);
  await read(streams[0]!, 0);
  const empty = await drive(world.clock, streams[0]!.read(1, { ...NO_LIMIT, maxBytes: 100, atLeastOneBatch: false }));
  expect(empty.sizeBytes).toBe(0);
  await read(streams[0]!, 1);
  await idle();
  expect(store.rangedReads).toBe(10);
});

test("failures of the read-ahead reach no reader, and the read-ahead begins again", async () => {
  const { world, store, streams, read, idle, countInRow } = await openCold(2, 40);
  const [other, stream] = streams as [Stream, Stream];
  other.announceRead(0, NO_LIMIT);
  await idle();
  await read(stream, 0);
  await read(stream, 1);
  store.failReads = 1_000;
  stream.announceRead(2, NO_LIMIT);
  await idle();
  expect(store.failReads).toBeLessThan(1_000 - 30);
  store.failReads = 0;
  const inRow = await countInRow(async () => {
    for (let offset = 2; offset < 40; offset += 1) await read(stream, offset);
  });
  expect(inRow).toBeLessThanOrEqual(4);
  expect(world.storage.heldBytes).toBe(0);
});

test("an object that is missing ahead of a consumer fails only the read that needs it", async () => {
  const { world, streams, read, idle } = await openCold(1, 10);
  const stream = streams[0]!;
  await world.store.delete([world.metadata.get(stream.id).ranges[6]!.objectKey]);
  stream.announceRead(0, NO_LIMIT);
  stream.announceRead(6, NO_LIMIT);
  for (let offset = 0; offset < 6; offset += 1) await read(stream, offset);
  await expect(read(stream, 6)).rejects.toMatchObject({ code: "segment-missing" });
  await read(stream, 7);
  await idle();
  expect(world.storage.heldBytes).toBe(0);
});

test("glances read nothing ahead, and leave a consumer's block in the cache", async () => {
  const { world, store, streams, read, idle } = await openCold(1, 100, 1 << 20);
  const stream = streams[0]!;
  await read(stream, 0);
  await idle();
  store.rangedReads = 0;
  expect(stream.estimateTime(50)?.maxTimestampMs).toBe(50);
  expect(store.rangedReads).toBe(0);
  for (let offset = 20; offset < 100; offset += 1) {
    const { bytes, nextOffset } = await drive(world.clock, stream.glance(offset, ONE_BATCH));
    expect([bytes.length, nextOffset]).toEqual([BATCH_BYTES, offset + 1]);
  }
  await idle();
  expect(store.rangedReads).toBe(80);
  expect((await drive(world.clock, stream.glance(0, ONE_BATCH))).nextOffset).toBeGreaterThan(0);
  expect(store.rangedReads).toBe(80);
});
