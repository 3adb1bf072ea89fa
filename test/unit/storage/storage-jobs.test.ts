/** What the storage leaves to jobs, and what happens while a job is late. */
import { expect, spyOn, test } from "bun:test";
import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock } from "../../../src/base/clock.ts";
import type { Jobs } from "../../../src/base/jobs.ts";
import { RateLimiter } from "../../../src/base/rates/rate-limiter.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { Stream } from "../../../src/storage/types.ts";
import { startKeepingJob } from "./compaction/keeping-job.ts";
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
  settleTurns,
  tryAppendBatch,
  type World,
} from "./storage-harness.ts";

const NEVER = new AbortController().signal;
const LIMITS = { maxSpanMs: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY };
const WHEN_ASKED = { uploadIntervalMs: 1e9, uploadSizeBytes: 64 << 20 };

async function append(world: World, stream: Stream, count: number, model: ModelBatch[] = []): Promise<ModelBatch[]> {
  for (let made = 0; made < count; made++) {
    model.push(makeBatch(stream.nextOffset, 1, 1, 10_000));
    expect(tryAppendBatch(world, stream, model.at(-1)!)).toBe(true);
    await settleTurns(world.clock, 2);
  }
  await drive(world.clock, world.storage.whenDurable());
  return model;
}

function merge(world: World) {
  const merger = world.storage.createMerger(world.metadata, new RateLimiter(world.clock, 1e9));
  const streams = [{ stream: STREAM_A, ...LIMITS, border: 0 }];
  return merger.findInputs(streams).then((inputs) => merger.merge(streams, inputs, NEVER));
}

/** A broker that has nothing but the objects. */
const openReader = (from: World, options = {}) => openWorld({ from, wal: { getCommittedPosition: () => undefined }, ...options });

async function expectInObjects(reader: World, model: readonly ModelBatch[]): Promise<void> {
  const stream = openStream(reader, STREAM_A);
  expect(stream.nextOffset).toBeGreaterThan(0);
  for (let offset = 0; offset < stream.nextOffset;)
    offset += await expectBatches(await drive(reader.clock, stream.read(offset, NO_LIMIT)), model, offset);
}

test("batches that the ring overwrites while a job copies them are read from the device", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, ringBlocks: 64, streams: [STREAM_A], storage: WHEN_ASKED });
  const stream = openStream(world, STREAM_A);
  const model = await append(world, stream, 10);
  const [ordered, overwritten] = [Promise.withResolvers<Uint8Array>(), Promise.withResolvers<void>()];
  const { copySpans } = world.jobs;
  spyOn(world.jobs, "copySpans").mockImplementationOnce(async (source, ...rest) => {
    ordered.resolve(source);
    await overwritten.promise;
    return copySpans(source, ...rest);
  });
  const uploaded = world.storage.flushToObjects();
  expect(await drive(world.clock, ordered.promise)).toBe(world.wal.ringMemory);
  await append(world, stream, 40, model);
  overwritten.resolve();
  await drive(world.clock, uploaded);
  await expectInObjects(await openReader(world), model);
});

test("an upload, a hand-over's flush and a cold read end while a merge does not", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A], storage: WHEN_ASKED });
  const stream = openStream(world, STREAM_A);
  const model: ModelBatch[] = [];
  for (let upload = 0; upload < 3; upload++) {
    await append(world, stream, 5, model);
    await drive(world.clock, world.storage.flushToObjects());
  }
  const stepped = Promise.withResolvers<void>();
  const step = () => new Promise<never>(() => stepped.resolve());
  spyOn(world.jobs, "start").mockReturnValue({ step, close: () => {} });
  void merge(world);
  await drive(world.clock, stepped.promise);
  await append(world, stream, 5, model);
  await drive(world.clock, world.storage.flushToObjects());
  await append(world, stream, 5, model);
  await drive(
    world.clock,
    world.storage.flushStreams([STREAM_A], () => {}, NEVER),
  );
  expect(world.storage.isAllCommitted([STREAM_A])).toBe(true);
  await expectBatches(await drive(world.clock, stream.read(0, NO_LIMIT)), model, 0);
});

/** Counts the bytes that are copied or summed outside of jobs and of the store. */
class LoopBytes implements Disposable {
  #bytes = 0;
  readonly #elsewhere = new AsyncLocalStorage<true>();
  readonly #restore = new DisposableStack();

  constructor() {
    const arrays = Object.getPrototypeOf(Uint8Array.prototype);
    this.#watch(arrays, "set", (_, [source]: [Uint8Array]) => source.length);
    this.#watch(arrays, "slice", (result: Uint8Array) => result.length);
    this.#watch(arrays, "copyWithin", (result: Uint8Array, [, start, end = result.length]: [number, number, number?]) => end - start);
    this.#watch(Buffer.prototype, "copy", (count: number) => count);
    this.#watch(Buffer, "concat", (result: Uint8Array) => result.length);
  }

  readonly crc32c: typeof crc32c = (bytes, start, end, ...rest) => {
    this.#add(end - start);
    return crc32c(bytes, start, end, ...rest);
  };

  /** Its methods run elsewhere, and so do those of the jobs that it starts. */
  readonly exempt = <Target extends object>(target: Target): Target =>
    new Proxy(target, {
      get: (_, name) => {
        const member = Reflect.get(target, name);
        if (typeof member !== "function") return member;
        return (...args: unknown[]) => {
          const result = this.#elsewhere.run(true, () => member.apply(target, args));
          return name === "start" ? this.exempt(result) : result;
        };
      },
    });

  async count(world: World, work: () => Promise<unknown>): Promise<number> {
    this.#bytes = 0;
    await drive(world.clock, work());
    return this.#bytes;
  }

  [Symbol.dispose](): void {
    this.#restore.dispose();
  }

  #add(bytes: number): void {
    if (this.#elsewhere.getStore() === undefined) this.#bytes += bytes;
  }

  #watch<Result, Args extends unknown[]>(owner: object, name: string, measure: (result: Result, args: Args) => number): void {
    const original = Reflect.get(owner, name);
    const add = (bytes: number): void => this.#add(bytes);
    Reflect.set(owner, name, function (this: unknown, ...args: Args) {
      const result = original.apply(this, args);
      add(measure(result, args));
      return result;
    });
    this.#restore.defer(() => Object.assign(owner, { [name]: original }));
  }
}

test("uploads, cold reads, merging and rewriting copy and sum less than 1 % of their bytes on the event loop", async () => {
  using loop = new LoopBytes();
  const options = {
    wrapJobs: (jobs: Jobs) => loop.exempt(jobs),
    storage: { ...WHEN_ASKED, crc32c: loop.crc32c, blockCacheBytes: 64 << 20, catchUpMemoryBytes: 16 << 20 },
  };
  const makeStore = (clock: Clock) => loop.exempt(new MemoryStore(clock));
  const world = await openWorld({ ...options, deviceBlocks: 4_096, ringBlocks: 2_048, streams: [STREAM_A], makeStore });
  const stream = openStream(world, STREAM_A);
  const counts = { uploads: 0, merging: 0, rewriting: 0, reading: 0 };
  const [model, uploads]: [ModelBatch[], number] = [[], 20];
  for (let upload = 0; upload < uploads; upload++) {
    // The WAL's copy is counted, so the counting works.
    expect(await loop.count(world, () => append(world, stream, 10, model))).toBeGreaterThan(100_000);
    counts.uploads += await loop.count(world, () => world.storage.flushToObjects());
  }
  counts.merging = await loop.count(world, async () => expect((await merge(world)).outputBytes).toBeGreaterThan(500_000));

  const rewriter = world.storage.createRewriter(world.metadata, new RateLimiter(world.clock, 1e9));
  const rules = { limits: LIMITS, isWanted: () => true, onReplacing: () => {} };
  const compaction = { policy: undefined, endOffset: model.length, forkLimit: model.length };
  counts.rewriting = await loop.count(world, async () => {
    const ranges = world.metadata.getRanges(STREAM_A);
    const { writtenBytes } = await rewriter.rewrite(STREAM_A, ranges, startKeepingJob(world.jobs, STREAM_A), rules, compaction, NEVER);
    expect(writtenBytes).toBeGreaterThan(500_000);
  });

  const reader = await openReader(world, options);
  const cold = openStream(reader, STREAM_A);
  counts.reading = await loop.count(reader, async () => {
    for (let offset = 0; offset < model.length;) {
      const slice = await cold.read(offset, NO_LIMIT);
      offset = slice.nextOffset;
      slice.release();
    }
  });
  expect(Object.entries(counts).filter(([, bytes]) => bytes >= (model.length * 10_000) / 100)).toEqual([]);
});
