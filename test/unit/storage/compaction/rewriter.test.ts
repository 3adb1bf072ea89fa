/** Rewriting a stream's ranges: what it asks of the store and of the memory for uploads, and when it leaves everything as it was. */

import { expect, test } from "bun:test";
import type { Clock } from "../../../../src/base/clock.ts";
import { RateLimiter } from "../../../../src/base/rates/rate-limiter.ts";
import type { GetOptions } from "../../../../src/objectstore/object-store.ts";
import type { RewriteRules } from "../../../../src/storage/compaction/rewriter.ts";
import type { ObjectReplacement } from "../../../../src/storage/ports.ts";
import type { StreamId } from "../../../../src/storage/types.ts";
import { GateStore } from "../gate-store.ts";
import { drive, makeBatch, openStream, openWorld, STREAM_A, STREAM_B, tryAppendBatch } from "../storage-harness.ts";
import { startKeepingJob } from "./keeping-job.ts";

const RATE = 1e9;
const UPLOADS = 6;
const signal = new AbortController().signal;
const UNLIMITED = { maxSpanMs: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY };

/** Each read takes a moment, so that it can be seen how many run at a time. */
class SlowStore extends GateStore {
  readonly #clock: Clock;
  #running = 0;
  mostAtOnce = 0;

  constructor(clock: Clock) {
    super(clock);
    this.#clock = clock;
  }

  override async get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    this.#running += 1;
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#running);
    await this.#clock.sleep(20);
    this.#running -= 1;
    return super.get(key, range, options);
  }
}

/** Two streams with a range in each of a few objects. */
async function openFilled(batchBytes = 40) {
  let store: SlowStore | undefined;
  const makeStore = (clock: Clock) => {
    store = new SlowStore(clock);
    return store;
  };
  const world = await openWorld({
    deviceBlocks: 2_048,
    ringBlocks: 256,
    wal: { maxCommitBytes: 128 * 1024 },
    streams: [STREAM_A, STREAM_B],
    makeStore,
    storage: { uploadSizeBytes: 64 << 20, segmentZstdLevel: 0 },
  });
  const streams = [STREAM_A, STREAM_B].map((id) => openStream(world, id));
  for (let upload = 0; upload < UPLOADS; upload++) {
    for (const stream of streams) expect(tryAppendBatch(world, stream, makeBatch(stream.nextOffset, 2, 99, batchBytes), 3)).toBe(true);
    await drive(world.clock, world.storage.flushToObjects());
  }
  return { world, store: store!, rewriter: world.storage.createRewriter(world.metadata, new RateLimiter(world.clock, RATE)) };
}

const keepAll: RewriteRules = {
  limits: UNLIMITED,
  isWanted: () => true,
  onReplacing: () => {},
};

test("streams of the same objects share their indexes, and reads do not wait for each other", async () => {
  // Smaller blocks would arrive with the index.
  const { world, store, rewriter } = await openFilled(33_000);
  const scan = async (id: StreamId) => {
    store.rangedReads = 0;
    let batches = 0;
    const count = (): boolean => ++batches > 0;
    expect(await drive(world.clock, rewriter.scan(id, world.metadata.getRanges(id), startKeepingJob(world.jobs, id, count), signal))).toBe(
      UPLOADS,
    );
    expect(batches).toBe(UPLOADS);
    return store.rangedReads;
  };
  expect(await scan(STREAM_A)).toBe(2 * UPLOADS);
  expect(await scan(STREAM_B)).toBe(UPLOADS);
  expect(store.mostAtOnce).toBe(UPLOADS);
});

test("a scan ends where its visitor says, and tells how many ranges were whole", async () => {
  const { world, rewriter } = await openFilled();
  let batches = 0;
  const visit = (): boolean => ++batches < 4;
  expect(
    await drive(
      world.clock,
      rewriter.scan(STREAM_A, world.metadata.getRanges(STREAM_A), startKeepingJob(world.jobs, STREAM_A, visit), signal),
    ),
  ).toBe(3);
  expect(batches).toBe(4);
  expect(world.storage.heldBytes).toBe(0);
});

test("a small stream takes little of the memory that uploads need", async () => {
  const { world, rewriter } = await openFilled();
  const ranges = world.metadata.getRanges(STREAM_A);
  const compaction = { policy: "compact", endOffset: ranges.at(-1)!.endOffset, forkLimit: 0 };
  const result = await drive(
    world.clock,
    rewriter.rewrite(STREAM_A, ranges, startKeepingJob(world.jobs, STREAM_A), keepAll, compaction, signal),
  );
  expect(result).toMatchObject({ isComplete: true, objectCount: 1 });
  expect(result.bufferBytes).toBeLessThan(16 << 20);
  expect(world.metadata.getRanges(STREAM_A)).toHaveLength(1);
});

test("nothing is replaced when the wish ends while the last object is written", async () => {
  const { world, store, rewriter } = await openFilled();
  const ranges = [...world.metadata.getRanges(STREAM_A)];
  const puts = store.putKeys.length;
  const rules = { ...keepAll, isWanted: () => store.putKeys.length === puts };
  const result = await drive(
    world.clock,
    rewriter.rewrite(
      STREAM_A,
      ranges,
      startKeepingJob(world.jobs, STREAM_A),
      rules,
      { policy: undefined, endOffset: 1, forkLimit: 0 },
      signal,
    ),
  );
  expect(result).toMatchObject({ isComplete: false, objectCount: 1 });
  expect(world.metadata.getRanges(STREAM_A)).toEqual(ranges);
});

test("each object tells the metadata log how far the run has come", async () => {
  const { world } = await openFilled();
  const told: unknown[] = [];
  const replaceRanges = (request: ObjectReplacement) => {
    told.push(request.compaction);
    return world.metadata.replaceRanges(request);
  };
  const rewriter = world.storage.createRewriter(
    { ...world.metadata, replaceRanges } as typeof world.metadata,
    new RateLimiter(world.clock, RATE),
  );
  const rules = { ...keepAll, limits: { ...UNLIMITED, maxBytes: 80 } };
  const compaction = { policy: "compact", endOffset: 11, forkLimit: 12 };
  await drive(
    world.clock,
    rewriter.rewrite(STREAM_A, [...world.metadata.getRanges(STREAM_A)], startKeepingJob(world.jobs, STREAM_A), rules, compaction, signal),
  );
  expect(told).toEqual([4, 8, 11].map((endOffset) => ({ ...compaction, endOffset })));
});
