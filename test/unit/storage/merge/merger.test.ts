/** Merging: whatever lies in many small objects lies in few afterwards, byte for byte, and what is damaged stays where it is. */

import { expect, spyOn, test } from "bun:test";
import { RateLimiter } from "../../../../src/base/rates/rate-limiter.ts";
import { GET_WORTH_BYTES } from "../../../../src/objectstore/object-store.ts";
import type { MergeLimits } from "../../../../src/storage/merge/merge-plan.ts";
import type { Stream, StreamId } from "../../../../src/storage/types.ts";
import { isMergedKey } from "../../../../src/storage/upload/object-keys.ts";
import { verifySegment } from "../../support/verify-segment.ts";
import { startKeepingJob } from "../compaction/keeping-job.ts";
import {
  crc32c,
  drive,
  expectBatches,
  type ModelBatch,
  makeBatch,
  NO_LIMIT,
  openStream,
  openWorld,
  syncJobs,
  TOPIC_A,
  TOPIC_B,
  tryAppendBatch,
  type World,
} from "../storage-harness.ts";

const UNLIMITED: MergeLimits = { maxSpanMs: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY, border: 0 };
const RATE = 1e8;
interface Written {
  readonly id: StreamId;
  readonly stream: Stream;
  readonly batches: ModelBatch[];
}

/** `uploads` objects, in each of which some of the streams have batches. The last stream has a checkpoint and goes silent. */
async function writeObjects(uploads: number, streamCount = 7, sizeOf = (random: World["random"]) => 1 + random.nextInt(3_000)) {
  const world = await openWorld({ deviceBlocks: 2_048 });
  const written: Written[] = [];
  for (let partition = 0; partition < streamCount; partition++) {
    const id = { topicId: TOPIC_A, partition };
    world.metadata.add(id);
    const checkpointSource = {
      takeCheckpoint: () => new TextEncoder().encode(`state of ${partition} at ${written[partition]?.stream.nextOffset}`),
    };
    written.push({ id, stream: openStream(world, id, { checkpointSource }), batches: [] });
  }
  for (let upload = 0; upload < uploads; upload++) {
    for (const { id, stream, batches } of written) {
      const isSilent = upload > 0 && id.partition === streamCount - 1;
      for (let count = isSilent ? 0 : world.random.nextInt(4); count > 0; count--) {
        const batch = makeBatch(stream.nextOffset, 1 + world.random.nextInt(5), upload * 1_000 + count, sizeOf(world.random));
        expect(tryAppendBatch(world, stream, batch)).toBe(true);
        batches.push(batch);
      }
    }
    await drive(world.clock, world.storage.flushToObjects());
  }
  const merger = world.storage.createMerger(world.metadata, new RateLimiter(world.clock, RATE));
  const merge = (limits = UNLIMITED, owned = written) => {
    const streams = owned.map(({ id: stream }) => ({ stream, ...limits }));
    const work = async () => merger.merge(streams, await merger.findInputs(streams), new AbortController().signal);
    return drive(world.clock, work());
  };
  return { world, written, merge };
}

/** As a new owner does, who has nothing but the objects. */
async function expectReadable(world: World, written: readonly Written[], hasCheckpoints = true): Promise<void> {
  const reader = await openWorld({ from: world, deviceBlocks: 256, wal: { getCommittedPosition: () => undefined } });
  for (const { id, batches } of written) {
    const stream = openStream(reader, id);
    for (let offset = 0; offset < stream.nextOffset;) {
      const slice = await drive(world.clock, stream.read(offset, NO_LIMIT));
      expect(slice.nextOffset).toBeGreaterThan(offset);
      offset = slice.nextOffset;
      await expectBatches(slice, batches, slice.firstOffset);
    }
    if (!hasCheckpoints) continue;
    const checkpoint = await drive(world.clock, reader.storage.readCheckpoint(id));
    expect(checkpoint && new TextDecoder().decode(checkpoint)).toBe(
      batches.length === 0 ? undefined : `state of ${id.partition} at ${world.metadata.getCommittedEnd(id)}`,
    );
  }
}

const objectsOf = ({ metadata }: World): ReadonlySet<string> =>
  new Set(
    [...metadata.partitions.values()].flatMap(({ ranges, checkpoint }) => [
      ...ranges.map(({ objectKey }) => objectKey),
      ...(checkpoint === undefined ? [] : [checkpoint.objectKey]),
    ]),
  );

test("many small objects become few, with the same batches and the newest checkpoints, and a partition has one range in each", async () => {
  const { world, written, merge } = await writeObjects(30);
  const result = await merge();
  expect(result.inputCount).toBe(world.metadata.commits.length);
  const keys = objectsOf(world);
  expect([...keys].every(isMergedKey)).toBe(true);
  expect(keys.size).toBe(result.outputCount);
  expect(keys.size).toBeLessThan(12);
  for (const { id } of written) expect(world.metadata.getRanges(id).length).toBeLessThanOrEqual(3);
  for (const key of keys) await verifySegment(key, (await world.store.get(key))!, crc32c, syncJobs);
  await expectReadable(world, written);
  expect(world.storage.heldBytes).toBe(0);
  // Nothing is merged twice.
  expect(await merge()).toMatchObject({ inputCount: 0, outputCount: 0 });
});

test("tiny blocks that alternate with those of other brokers share their GETs", async () => {
  const { world, written, merge } = await writeObjects(10, 150, () => 300);
  const get = spyOn(world.store, "get");
  const owned = written.filter(({ id }) => id.partition % 3 === 0);
  const { inputCount, outputCount } = await merge(UNLIMITED, owned);
  expect(get.mock.calls.length).toBeLessThanOrEqual(2 * inputCount * outputCount);
  expect(outputCount).toBeGreaterThan(0);
  await expectReadable(world, written);
});

test("a merged range spans no more time and no more bytes than retention allows", async () => {
  const { world, written, merge } = await writeObjects(20);
  await merge({ ...UNLIMITED, maxSpanMs: 4_100, maxBytes: 9_000 });
  for (const { id } of written) {
    for (const { baseOffset, endOffset, sizeBytes } of world.metadata.getRanges(id)) {
      const batches = written[id.partition]!.batches.filter((batch) => batch.baseOffset >= baseOffset && batch.baseOffset < endOffset);
      const times = batches.map(({ maxTimestampMs }) => maxTimestampMs);
      expect(Math.max(...times) - Math.min(...times)).toBeLessThanOrEqual(4_100);
      expect(sizeBytes).toBeLessThanOrEqual(9_000);
    }
  }
  await expectReadable(world, written);
});

test("what log compaction has seen stays apart from what it has not", async () => {
  const { world, written, merge } = await writeObjects(20);
  const [{ id } = written[0]!] = written;
  const border = world.metadata.getRanges(id)[5]!.baseOffset;
  await merge({ ...UNLIMITED, border });
  expect(world.metadata.getRanges(id).some(({ baseOffset, endOffset }) => baseOffset < border && endOffset > border)).toBe(false);
  expect(world.metadata.getRanges(id).some(({ endOffset }) => endOffset === border)).toBe(true);
  await expectReadable(world, written);
});

test("what is damaged or missing stays where it is, is never copied, and does not stop the others", async () => {
  const { world, written, merge } = await writeObjects(12);
  const [flipped, gone, cut] = [2, 5, 8].map((index) => world.metadata.commits[index]!.objectKey) as [string, string, string];
  const bytes = (await world.store.get(flipped))!.slice();
  bytes[40]! ^= 1;
  await world.store.put(flipped, bytes);
  await world.store.delete([gone]);
  await world.store.put(cut, (await world.store.get(cut))!.slice(0, -1));
  await merge();
  await merge();
  const left = [...objectsOf(world)].filter((key) => !isMergedKey(key)).sort();
  expect(left).toEqual([flipped, gone, cut].sort());
  // One stream's part of the flipped object is damaged: the others have left it.
  expect(written.filter(({ id }) => world.metadata.getRanges(id).some(({ objectKey }) => objectKey === flipped))).toHaveLength(1);
  for (const key of objectsOf(world)) if (isMergedKey(key)) await verifySegment(key, (await world.store.get(key))!, crc32c, syncJobs);
  expect(world.logger.events.filter(({ event }) => event === "merge.damaged").length).toBeGreaterThan(0);
});

test("a partition whose ranges have changed meanwhile keeps them", async () => {
  const { world, written, merge } = await writeObjects(10);
  const [first] = written;
  const partition = world.metadata.get(first!.id);
  const replace = world.metadata.replaceRanges.bind(world.metadata);
  world.metadata.replaceRanges = async (replacement) => {
    // Retention was faster.
    partition.ranges.shift();
    return replace(replacement);
  };
  await merge();
  expect(partition.ranges.every(({ objectKey }) => !isMergedKey(objectKey))).toBe(true);
  expect(written.slice(1).every(({ id }) => world.metadata.getRanges(id).every(({ objectKey }) => isMergedKey(objectKey)))).toBe(true);
});

test("an object that holds much of each partition is left alone", async () => {
  const { world, merge } = await writeObjects(6);
  const large = world.metadata.commits[3]!.objectKey;
  const describe = world.metadata.describeObject.bind(world.metadata);
  world.metadata.describeObject = (key) => {
    const object = describe(key);
    return object && key === large ? { ...object, sizeBytes: 16 * 1024 * object.references } : object;
  };
  await merge();
  expect([...objectsOf(world)].filter((key) => !isMergedKey(key))).toEqual([large]);
});

test.each([
  { between: "small", bytes: 2_000, readsGaps: true },
  { between: "large", bytes: 8 * GET_WORTH_BYTES, readsGaps: false },
])("with $between blocks of others between its own, a merge is charged for what it reads and holds", async ({ bytes, readsGaps }) => {
  const world = await openWorld({ deviceBlocks: 2_048, ringBlocks: 256, storage: { uploadSizeBytes: 1024 * 1024 } });
  const ids = [0, 1, 2].map((partition) => ({ topicId: TOPIC_A, partition }));
  for (const id of ids) world.metadata.add(id);
  const opened = ids.map((id) => openStream(world, id));
  for (let upload = 0; upload < 5; upload++) {
    for (const [at, stream] of opened.entries())
      for (let left = at === 1 ? bytes : 2_000; left > 0; left -= 2_000)
        expect(tryAppendBatch(world, stream, makeBatch(stream.nextOffset, 1, upload, 2_000))).toBe(true);
    await drive(world.clock, world.storage.flushToObjects());
  }
  const { store } = world;
  let [getCount, readBytes, heldBytes] = [0, 0, 0];
  const get = store.get.bind(store);
  store.get = async (key, range, options) => {
    const found = await get(key, range, options);
    getCount += 1;
    readBytes += found?.length ?? 0;
    heldBytes = Math.max(heldBytes, world.storage.heldBytes);
    return found;
  };
  const limiter = new RateLimiter(world.clock, RATE);
  const spend = spyOn(limiter, "spend");
  const streams = [ids[0]!, ids[2]!].map((stream) => ({ stream, ...UNLIMITED }));
  const merger = world.storage.createMerger(world.metadata, limiter);
  const merge = async () => merger.merge(streams, await merger.findInputs(streams), new AbortController().signal);
  const { inputCount, outputBytes } = await drive(world.clock, merge());
  const gapBytes = spend.mock.calls.reduce((sum, [spent]) => sum + spent, 0) - 2 * outputBytes;
  expect({ inputCount, getCount, hasGaps: gapBytes > 0 }).toEqual({ inputCount: 5, getCount: readsGaps ? 5 : 10, hasGaps: readsGaps });
  expect(readBytes - gapBytes).toBeWithin(1, 1.5 * outputBytes);
  expect(heldBytes).toBeGreaterThan(3.25 * 1024 * 1024);
  expect(world.storage.heldBytes).toBe(0);
});

test.each([
  [1, 4],
  [100, 6],
  [400, 25],
  [10_000, 96],
])("with a limit of %d MiB/s, a pass reads %d pieces at once", async (mebibytes, atOnce) => {
  const { world, written } = await writeObjects(130, 3, () => 40);
  const { store } = world;
  const get = store.get.bind(store);
  let [running, most] = [0, 0];
  store.get = async (key, range, options) => {
    most = Math.max(most, ++running);
    await world.clock.sleep(1);
    running--;
    return get(key, range, options);
  };
  const streams = written.map(({ id: stream }) => ({ stream, ...UNLIMITED }));
  const merger = world.storage.createMerger(world.metadata, new RateLimiter(world.clock, mebibytes * 1024 * 1024));
  const merge = async () => merger.merge(streams, await merger.findInputs(streams), new AbortController().signal);
  await drive(world.clock, merge());
  expect(most).toBe(atOnce);
});

test("a fork reads its source's blocks up to any batch, also when they were merged, and then its own", async () => {
  const { world, written } = await writeObjects(12, 2, () => 40);
  const [{ id: source, batches }] = written as [Written];
  for (const [partition, cut] of batches.entries()) {
    const id = { topicId: TOPIC_B, partition };
    world.metadata.fork(source, id, cut.baseOffset);
    // Within a batch, its beginning is the border.
    const within = Math.floor((cut.baseOffset + cut.lastOffset + 1) / 2);
    expect(await drive(world.clock, world.storage.findBorder(source, within))).toBe(cut.baseOffset);
    const stream = openStream(world, id, { leaderEpoch: 4 });
    const own = makeBatch(stream.nextOffset, 2, 99, 40);
    expect(tryAppendBatch(world, stream, own, 4)).toBe(true);
    await drive(world.clock, world.storage.flushToObjects());
    const fork = { id, stream, batches: [...batches.slice(0, partition), own] };
    await expectReadable(world, [fork], false);
    const merger = world.storage.createMerger(world.metadata, new RateLimiter(world.clock, RATE));
    const streams = [{ stream: id, ...UNLIMITED }];
    const work = async () => merger.merge(streams, await merger.findInputs(streams), new AbortController().signal);
    await drive(world.clock, work());
    expect(world.metadata.getRanges(id).length).toBeLessThanOrEqual(2);
    await expectReadable(world, [fork], false);
    // What log compaction sees of it.
    const rewriter = world.storage.createRewriter(world.metadata, new RateLimiter(world.clock, RATE));
    const seen: Uint8Array[] = [];
    const note = (batch: Uint8Array): boolean => seen.push(batch.slice()) > 0;
    await drive(
      world.clock,
      rewriter.scan(id, world.metadata.getRanges(id), startKeepingJob(world.jobs, id, note), new AbortController().signal),
    );
    expect(seen).toHaveLength(fork.batches.length);
  }
});

test("a page is never an input, and is a large neighbour; small ranges between large ones are final when they are merged", async () => {
  const { world, written, merge } = await writeObjects(40, 3, () => 40);
  const [{ id } = written[0]!] = written;
  const { ranges } = world.metadata.get(id);
  const page = { depth: 1, hash: "", hasYielded: false };
  for (const at of [3, 9]) ranges[at] = { ...ranges[at]!, objectKey: `data/page-${at}`, page };
  const merger = world.storage.createMerger(world.metadata, new RateLimiter(world.clock, RATE));
  const listFinal = () => world.metadata.getRanges(id).map((range) => merger.isFinal(id, range));
  expect(listFinal().flatMap((isFinal, at) => (isFinal ? [at] : []))).toEqual([3, 9]);
  await merge();
  for (const { objectKey } of ranges.filter((range) => range.page === undefined))
    await drive(world.clock, merger.readIndex(objectKey, new AbortController().signal));
  expect(listFinal()).toEqual([false, true, true, true, false]);
  expect(world.logger.names()).not.toContain("merge.damaged");
});

test("the next pack is read while the objects of one are written side by side, within the memory of one", async () => {
  const { world, written } = await writeObjects(30, 12, () => 500);
  const { store, clock } = world;
  const [get, createOnce] = [store.get.bind(store), store.createOnce.bind(store)];
  let [writing, writingBytes, mostWriting, mostBytes, overlaps] = [0, 0, 0, 0, 0];
  store.get = (key, range, options) => {
    if (writing > 0) overlaps++;
    return get(key, range, options);
  };
  store.createOnce = async (key, bytes, options) => {
    mostWriting = Math.max(mostWriting, ++writing);
    writingBytes += bytes.length;
    mostBytes = Math.max(mostBytes, writingBytes);
    await clock.sleep(100);
    writing--;
    writingBytes -= bytes.length;
    return createOnce(key, bytes, options);
  };
  const merger = world.storage.createMerger(world.metadata, new RateLimiter(clock, 2e9));
  const streams = written.map(({ id: stream }) => ({ stream, ...UNLIMITED }));
  const merge = async () => merger.merge(streams, await merger.findInputs(streams), new AbortController().signal);
  const { outputCount } = await drive(clock, merge());
  expect(objectsOf(world).size).toBe(outputCount);
  expect([overlaps > 0, mostWriting > 2, mostBytes < 1.1 * 64 * 1024]).toEqual([true, true, true]);
  await expectReadable(world, written);
});

test("if one object of a pack is not written, the others are committed before the pass rejects", async () => {
  const { world, written } = await writeObjects(30, 4, () => 300);
  const createOnce = world.store.createOnce.bind(world.store);
  const stop = new AbortController();
  const created: string[] = [];
  world.store.createOnce = async (key, bytes) => {
    if (created.length < 2) {
      created.push(key);
      return createOnce(key, bytes);
    }
    await world.clock.sleep(100);
    stop.abort(new Error("stopped"));
    throw stop.signal.reason;
  };
  const merger = world.storage.createMerger(world.metadata, new RateLimiter(world.clock, RATE));
  const streams = written.map(({ id: stream }) => ({ stream, ...UNLIMITED }));
  const merge = async () => merger.merge(streams, await merger.findInputs(streams), stop.signal);
  await expect(drive(world.clock, merge())).rejects.toThrow("stopped");
  expect([...objectsOf(world)].filter(isMergedKey).sort()).toEqual(created.sort());
  expect([created.length, world.storage.heldBytes]).toEqual([2, 0]);
});

test("an object that could not be read is tried again after a minute, and after a second failure a day later", async () => {
  const { world, merge } = await writeObjects(12);
  const keys = [2, 5].map((index) => world.metadata.commits[index]!.objectKey);
  const objects = await Promise.all(keys.map(async (key) => (await world.store.get(key))!.slice()));
  const restoreAndMerge = async (at: number, afterMs: number): Promise<number> => {
    await world.store.put(keys[at]!, objects[at]!);
    await world.clock.advance(afterMs);
    await merge();
    return keys.filter((key) => objectsOf(world).has(key)).length;
  };
  await world.store.delete(keys);
  await merge();
  const left = {
    afterMinute: await restoreAndMerge(0, 60_000),
    afterHour: await restoreAndMerge(1, 3_600_000),
    afterDay: await restoreAndMerge(1, 86_400_000),
  };
  expect(left).toEqual({ afterMinute: 1, afterHour: 1, afterDay: 0 });
  expect(world.logger.names().filter((name) => name === "merge.damaged")).toHaveLength(2);
});
