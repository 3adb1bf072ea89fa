// Slow: `npm test` leaves this file to CI.
/** Log compaction against a model: whoever reads a compacted partition, from wherever, ends with the newest value of each key. */

import { expect, test } from "bun:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { RateLimiter } from "../../../../src/base/rates/rate-limiter.ts";
import { findCompactable } from "../../../../src/maintenance/compaction/compaction.ts";
import { compactPartition } from "../../../../src/maintenance/compaction/partition-compaction.ts";
import { readStoredBatch, type StoredBatch } from "../../../../src/partition/batch/batch-layout.ts";
import { makeMarker } from "../../../../src/partition/batch/control-batch.ts";
import type { Compress, Decompress } from "../../../../src/partition/batch/record-content.ts";
import { forEachBatch } from "../../../../src/partition/batch/stored-batches.ts";
import type { AbortedTransaction } from "../../../../src/partition/producers/aborted-transactions.ts";
import { viewOf } from "../../../../src/protocol/big-endian.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../../../src/protocol/record-batch.ts";
import { buildBatch, iterateRecords } from "../../../../src/protocol/records.ts";
import type { ObjectReplacement } from "../../../../src/storage/ports.ts";
import { crc32c, drain, drive, NO_LIMIT, openStream, openWorld, STREAM_A, tryAppendBatch } from "../../storage/storage-harness.ts";
import { packAborted } from "../../support/checkpoints.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { makeTestJobs } from "../../support/test-jobs.ts";

const GZIP = 1;
const KEYS = 25;
const DELETE_RETENTION_MS = 10_000;
const TERM = 3;

const compress: Compress = (codec, content) => (codec === GZIP ? new Uint8Array(gzipSync(content)) : content);
const decompress: Decompress = (codec, bytes, start, end) =>
  codec === GZIP ? new Uint8Array(gunzipSync(bytes.subarray(start, end))) : bytes.subarray(start, end);

interface ModelRecord {
  readonly offset: number;
  readonly key: string;
  /** null: a tombstone. */
  readonly value: string | null;
  readonly timestampMs: number;
  readonly producerId: number;
}

interface Marker {
  readonly offset: number;
  readonly producerId: number;
  readonly firstOffset: number;
  readonly isCommit: boolean;
}

const text = (bytes: Uint8Array | null): string | null => (bytes === null ? null : new TextDecoder().decode(bytes));
const bytesOf = (value: string | null): Uint8Array | null => (value === null ? null : new TextEncoder().encode(value));

class Log {
  readonly random: SeededRandom;
  readonly records: ModelRecord[] = [];
  readonly aborted: AbortedTransaction[] = [];
  /** Producer id to first offset. */
  readonly open = new Map<number, number>();
  readonly committed: Omit<AbortedTransaction, "lastStableOffset">[] = [];
  readonly world: Awaited<ReturnType<typeof openWorld>>;
  readonly stream: ReturnType<typeof openStream>;
  readonly markers: Marker[] = [];
  compactedEnd = 0;
  purgedEnd = 0;
  /** No fork may end below. */
  forkLimit = 0;
  limits: { readonly maxSpanMs?: number } = {};
  isWanted = true;
  /** Where the newest checkpoint ends. */
  stateEnd = Number.MAX_SAFE_INTEGER;
  deleteRetentionMs = DELETE_RETENTION_MS;
  nowMs = 1_000_000;

  constructor(seed: number, world: Awaited<ReturnType<typeof openWorld>>) {
    this.random = new SeededRandom(seed);
    this.world = world;
    this.stream = openStream(world, STREAM_A);
  }

  #append(bytes: Uint8Array): void {
    const { baseOffset, lastOffset, maxTimestampMs } = readStoredBatch(viewOf(bytes), 0);
    expect(tryAppendBatch(this.world, this.stream, { baseOffset, lastOffset, maxTimestampMs, bytes }, TERM)).toBe(true);
  }

  write(): void {
    const { random } = this;
    const producerId = random.pick([-1, -1, 7, 8]);
    const baseOffset = this.stream.nextOffset;
    if (producerId >= 0 && this.open.has(producerId) && random.nextInt(3) === 0) {
      this.#end(producerId, random.nextInt(2) === 0);
      return;
    }
    if (producerId >= 0 && !this.open.has(producerId)) this.open.set(producerId, baseOffset);
    const records = Array.from({ length: 1 + random.nextInt(6) }, (_, index): ModelRecord => {
      const value = random.nextInt(6) === 0 ? null : `v${baseOffset + index}`;
      return {
        offset: baseOffset + index,
        key: `k${random.nextInt(KEYS)}`,
        value,
        timestampMs: this.nowMs - random.nextInt(5_000),
        producerId,
      };
    });
    this.records.push(...records);
    const inputs = records.map(({ key, value, timestampMs }) => ({
      timestamp: BigInt(timestampMs),
      key: bytesOf(key),
      value: bytesOf(value),
    }));
    const codec =
      random.nextInt(2) === 0 ? { codec: { id: GZIP, compress: (payload: Uint8Array) => compress(GZIP, payload, undefined) } } : {};
    const producer = producerId < 0 ? {} : { producerId: BigInt(producerId), producerEpoch: 0, baseSequence: 0, transactional: true };
    this.#append(
      buildBatch({ records: inputs, baseOffset: BigInt(baseOffset), partitionLeaderEpoch: TERM, ...codec, ...producer }, crc32c),
    );
  }

  #end(producerId: number, isCommit: boolean): void {
    const offset = this.stream.nextOffset;
    const marker = { producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 0, transactionVersion: 2 as const };
    const bytes = makeMarker(marker, this.nowMs, false, crc32c);
    viewOf(bytes).setBigInt64(0, BigInt(offset));
    this.#append(bytes);
    const firstOffset = this.open.get(producerId)!;
    this.markers.push({ offset, producerId, firstOffset, isCommit });
    this.open.delete(producerId);
    if (isCommit) this.committed.push({ producerId, firstOffset, lastOffset: offset });
    else this.aborted.push({ producerId, firstOffset, lastOffset: offset, lastStableOffset: this.stableEnd });
  }

  get stableEnd(): number {
    return Math.min(this.stream.nextOffset, ...this.open.values());
  }

  isAborted({ producerId, offset }: ModelRecord): boolean {
    return this.aborted.some((each) => each.producerId === producerId && each.firstOffset <= offset && offset < each.lastOffset);
  }

  /** Of a fork that ends at `end`: transactions that go on there are aborted in it. */
  isInFork({ producerId, offset }: ModelRecord, end: number): boolean {
    const isCommitted = this.committed.some(
      (each) => each.producerId === producerId && each.firstOffset <= offset && offset < each.lastOffset && each.lastOffset < end,
    );
    return offset < end && (producerId < 0 || isCommitted);
  }

  async compact(mapBytes: number): Promise<void> {
    const { world } = this;
    const ranges = findCompactable(world.metadata.getRanges(STREAM_A), this.stableEnd, 0, this.nowMs);
    if (ranges.length === 0 || ranges.at(-1)!.endOffset <= this.compactedEnd) return;
    const replaceRanges = (request: ObjectReplacement): Promise<readonly boolean[]> => {
      this.forkLimit = Math.max(this.forkLimit, request.compaction?.forkLimit ?? 0);
      return world.metadata.replaceRanges(request);
    };
    const rewriter = world.storage.createRewriter(
      { ...world.metadata, replaceRanges } as typeof world.metadata,
      new RateLimiter(world.clock, 1e9),
    );
    const purgedEnd = this.random.chance(50) ? this.compactedEnd : this.purgedEnd;
    const decidedEnd = this.stream.nextOffset;
    const plan = {
      stream: STREAM_A,
      ranges,
      compactedEnd: this.compactedEnd,
      decidedEnd,
      aborted: packAborted(this.aborted),
      nowMs: this.nowMs,
    };
    const limits = { maxSpanMs: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY, ...this.limits };
    const onReplacing = (endOffset: number) => world.storage.noteCompacted(STREAM_A, endOffset);
    const rules = {
      endOffset: ranges.at(-1)!.endOffset,
      keptOffset: Number.POSITIVE_INFINITY,
      stateEnd: this.stateEnd,
      latestMs: this.nowMs,
      deleteRetentionMs: this.deleteRetentionMs,
      mapBytes,
      purgedEnd,
      policy: "compact",
      limits,
      isWanted: () => this.isWanted,
      onReplacing,
    };
    const options = { rewriter, random: this.random, jobs: makeTestJobs({ clock: world.clock, crc32c, tools: { compress, decompress } }) };
    const result = await drive(world.clock, compactPartition({ ...plan, ...rules }, options, new AbortController().signal));
    expect(result.mapBytes).toBeLessThanOrEqual(Math.max(mapBytes, 16 * 24));
    if (!result.isComplete) return;
    expect(result.endOffset).toBeGreaterThan(this.compactedEnd);
    this.compactedEnd = result.endOffset;
    this.purgedEnd = purgedEnd;
  }

  /** What a consumer gets that reads everything. */
  async read(): Promise<{ readonly records: ModelRecord[]; readonly markers: ReadonlySet<number> }> {
    const records: ModelRecord[] = [];
    const markers = new Set<number>();
    for (let offset = 0; offset < this.stream.nextOffset;) {
      const limits = { endOffset: Number.MAX_SAFE_INTEGER, maxBytes: 3_000, atLeastOneBatch: true };
      const slice = this.stream.tryRead(offset, limits) ?? (await drive(this.world.clock, this.stream.read(offset, limits)));
      const bytes = new Uint8Array(slice.sizeBytes);
      expect(slice.tryCopy(0, bytes.length, bytes, 0)).toBe(true);
      slice.release();
      expect(slice.nextOffset).toBeGreaterThan(offset);
      for (let at = 0; at < bytes.length;) {
        const batch = readStoredBatch(viewOf(bytes), at);
        const whole = bytes.subarray(at, batch.end);
        expect(crc32c(whole, 21, whole.length)).toBe(viewOf(whole).getUint32(17));
        if ((batch.attributes & CONTROL_BIT) !== 0) {
          if (batch.recordCount > 0) markers.add(batch.baseOffset);
        } else if (batch.recordCount > 0) {
          for (const record of iterateRecords(whole, 0, (codec: number, payload: Uint8Array) =>
            decompress(codec, payload, 0, payload.length, 1e9),
          )) {
            records.push({
              offset: Number(record.offset),
              key: text(record.key)!,
              value: text(record.value),
              timestampMs: Number(record.timestamp),
              producerId: batch.producerId,
            });
          }
        }
        at = batch.end;
      }
      offset = slice.nextOffset;
    }
    return { records, markers };
  }
}

function lastOf(records: readonly ModelRecord[]): Map<string, string> {
  const values = new Map<string, string>();
  for (const { key, value } of records) {
    if (value === null) values.delete(key);
    else values.set(key, value);
  }
  return values;
}

test("random keys, tombstones, codecs and transactions: 40 seeds of writes, uploads, runs and pauses", async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const world = await openWorld({ seed, deviceBlocks: 2_048, streams: [STREAM_A] });
    const log = new Log(seed, world);
    const { random } = log;
    for (let round = 0; round < 12; round++) {
      for (let count = random.nextInt(12); count > 0; count--) log.write();
      await drive(world.clock, world.storage.flushToObjects());
      if (random.nextInt(2) === 0) log.nowMs += random.pick([100, DELETE_RETENTION_MS / 2, DELETE_RETENTION_MS + 1]);
      if (random.nextInt(3) > 0) await log.compact(random.pick([1 << 20, 600]));
      const { records, markers } = await log.read();
      for (const { offset, producerId, firstOffset, isCommit } of log.markers) {
        const isInTransaction = (record: ModelRecord) =>
          record.producerId === producerId && firstOffset <= record.offset && record.offset < offset;
        expect(markers.has(offset)).toBe(offset >= (isCommit ? log.compactedEnd : log.purgedEnd) || records.some(isInTransaction));
      }
      const original = new Map(log.records.map((record) => [record.offset, record]));
      for (const record of records) expect(record).toEqual(original.get(record.offset)!);
      const committed = (all: readonly ModelRecord[]) => all.filter((record) => !log.isAborted(record) && record.offset < log.stableEnd);
      // From the start, and from anywhere: what a reader has after its last record.
      for (const from of [0, random.nextInt(log.stream.nextOffset + 1)]) {
        const expected = lastOf(committed(log.records).filter(({ offset }) => offset >= from));
        expect(lastOf(committed(records).filter(({ offset }) => offset >= from))).toEqual(expected);
      }
      const forkEnd = log.forkLimit + random.nextInt(log.stream.nextOffset - log.forkLimit + 1);
      const forked = (all: readonly ModelRecord[]) => lastOf(all.filter((record) => log.isInFork(record, forkEnd)));
      expect(forked(records)).toEqual(forked(log.records));
      const compacted = records.filter(({ offset }) => offset < log.compactedEnd);
      expect(compacted.some((record) => log.isAborted(record))).toBe(false);
      expect(new Set(compacted.map(({ key }) => key)).size).toBe(compacted.length);
    }
    expect(world.storage.heldBytes).toBe(0);
  }
}, 1_200_000);

test("a tombstone goes only after its retention, counted from the first run that met it", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A] });
  const log = new Log(3, world);
  const put = async (value: string | null): Promise<void> => {
    const baseOffset = log.stream.nextOffset;
    const records = [{ timestamp: 5n, key: bytesOf("k"), value: bytesOf(value) }];
    const bytes = buildBatch({ records, baseOffset: BigInt(baseOffset), partitionLeaderEpoch: TERM }, crc32c);
    expect(tryAppendBatch(world, log.stream, { baseOffset, lastOffset: baseOffset, maxTimestampMs: 5, bytes }, TERM)).toBe(true);
    await drive(world.clock, world.storage.flushToObjects());
  };
  const values = async () => (await log.read()).records.map(({ value, timestampMs }) => [value, timestampMs]);
  await put("old");
  await put(null);
  // Long after the record's own time.
  await log.compact(1 << 20);
  expect(await values()).toEqual([[null, 5]]);
  log.nowMs += DELETE_RETENTION_MS;
  log.compactedEnd = 0;
  await log.compact(1 << 20);
  expect(await values()).toEqual([[null, 5]]);
  log.nowMs += 1;
  log.compactedEnd = 0;
  await log.compact(1 << 20);
  expect(await values()).toEqual([]);
  expect(log.stream.nextOffset).toBe(2);
});

/** Uploaded one by one. */
async function fill(log: Log, keys: readonly string[]): Promise<void> {
  for (const key of keys) {
    const baseOffset = log.stream.nextOffset;
    const records = [{ timestamp: BigInt(log.nowMs), key: bytesOf(key), value: bytesOf(`v${baseOffset}`) }];
    const bytes = buildBatch({ records, baseOffset: BigInt(baseOffset), partitionLeaderEpoch: TERM }, crc32c);
    const batch = { baseOffset, lastOffset: baseOffset, maxTimestampMs: log.nowMs, bytes };
    expect(tryAppendBatch(log.world, log.stream, batch, TERM)).toBe(true);
    await drive(log.world.clock, log.world.storage.flushToObjects());
    log.nowMs += 100;
  }
}

test("an answer that is half sent when a run ends goes on with the bytes that it began with", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A] });
  const log = new Log(5, world);
  await fill(log, ["a", "b", "a", "b"]);
  const slice = log.stream.tryRead(0, { endOffset: 4, maxBytes: 1e6, atLeastOneBatch: true })!;
  const before = new Uint8Array(slice.sizeBytes);
  expect(slice.tryCopy(0, before.length, before, 0)).toBe(true);
  await log.compact(1 << 20);
  const after = new Uint8Array(slice.sizeBytes);
  expect(slice.tryCopy(0, 100, after, 0)).toBe(true);
  expect(slice.tryCopy(100, after.length - 100, after, 100)).toBe(true);
  expect(after).toEqual(before);
  slice.release();
  expect((await log.read()).records.map(({ offset }) => offset)).toEqual([2, 3]);
});

test("after a restart, the WAL's copies of what was cleaned are not read again", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A] });
  const log = new Log(6, world);
  await fill(log, ["x"]);
  const position = world.metadata.walCommitted;
  await fill(log, ["a", "b", "a", "b"]);
  await log.compact(1 << 20);
  // Other partitions have had records in the WAL alone since then, so that it is read from there.
  world.metadata.walCommitted = position;
  const again = await openWorld({ from: world, device: world.device });
  const stream = openStream(again, STREAM_A, { compactedEndOffset: 5 });
  const slice = await drive(again.clock, stream.read(1, { endOffset: 5, maxBytes: 1e6, atLeastOneBatch: true }));
  const bytes = await drain(slice);
  const offsets: number[] = [];
  forEachBatch(bytes, viewOf(bytes), ({ baseOffset, recordCount }) => recordCount > 0 && offsets.push(baseOffset));
  expect(offsets).toEqual([3, 4]);
});

test("what a run writes as one range spans no more than retention allows", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A] });
  const log = new Log(7, world);
  log.limits = { maxSpanMs: 100 };
  await fill(log, ["a", "b", "c", "d", "e"]);
  await log.compact(1 << 20);
  expect(world.metadata.getRanges(STREAM_A).map(({ baseOffset, endOffset }) => [baseOffset, endOffset])).toEqual([
    [0, 2],
    [2, 4],
    [4, 5],
  ]);
});

test("a run ends when its topic is no longer compacted", async () => {
  const world = await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A] });
  const log = new Log(8, world);
  await fill(log, ["a", "a"]);
  log.isWanted = false;
  await log.compact(1 << 20);
  expect((await log.read()).records.map(({ offset }) => offset)).toEqual([0, 1]);
  expect(log.compactedEnd).toBe(0);
});

/** One batch and one upload. A key in capitals is a tombstone for that key. */
async function putBatch(log: Log, keys: readonly string[], codec = 0): Promise<void> {
  const baseOffset = log.stream.nextOffset;
  const records = keys.map((key) => ({
    timestamp: 5n,
    key: bytesOf(key.toLowerCase()),
    value: bytesOf(key === key.toLowerCase() ? "v" : null),
  }));
  const packing = codec === 0 ? {} : { codec: { id: codec, compress: (payload: Uint8Array) => compress(codec, payload, undefined) } };
  const bytes = buildBatch({ records, baseOffset: BigInt(baseOffset), partitionLeaderEpoch: TERM, ...packing }, crc32c);
  const batch = { baseOffset, lastOffset: baseOffset + keys.length - 1, maxTimestampMs: 5, bytes };
  expect(tryAppendBatch(log.world, log.stream, batch, TERM)).toBe(true);
  await drive(log.world.clock, log.world.storage.flushToObjects());
}

async function listBatches(log: Log): Promise<readonly StoredBatch[]> {
  const batches: StoredBatch[] = [];
  for (let offset = 0; offset < log.stream.nextOffset; offset = batches.at(-1)!.lastOffset + 1) {
    const bytes = await drain(await drive(log.world.clock, log.stream.read(offset, NO_LIMIT)));
    forEachBatch(bytes, viewOf(bytes), (batch) => batches.push(batch));
  }
  return batches;
}

const openLog = async (seed: number) => new Log(seed, await openWorld({ deviceBlocks: 2_048, streams: [STREAM_A] }));

test.each([0, GZIP])("one batch of codec %d with more keys than the map takes is compacted in several runs", async (codec) => {
  const log = await openLog(9);
  const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
  await putBatch(log, ["gone"]);
  await putBatch(log, [...keys, ...keys, "GONE"], codec);
  for (let runs = 0; log.compactedEnd < log.stream.nextOffset; runs++) {
    expect(runs).toBeLessThan(10);
    // The tombstone must not expire before a run has got to its key.
    log.nowMs += 2 * DELETE_RETENTION_MS;
    await log.compact(0);
    expect(lastOf((await log.read()).records).has("gone")).toBe(false);
  }
  expect((await log.read()).records.map(({ offset }) => offset)).toEqual(Array.from({ length: 51 }, (_, at) => 51 + at));
});

test("uploads of which nothing is left leave no empty batches", async () => {
  const log = await openLog(10);
  await fill(log, ["k", "k", "k", "k"]);
  await log.compact(1 << 20);
  expect(await listBatches(log)).toMatchObject([{ baseOffset: 3, recordCount: 1 }]);
});

test("above the checkpoint, every batch of a producer keeps its header, and every marker its record", async () => {
  const log = await openLog(11);
  for (let count = 0; count < 200 || log.open.size > 0; count++) log.write();
  await drive(log.world.clock, log.world.storage.flushToObjects());
  log.stateEnd = 100;
  const describe = async () =>
    (await listBatches(log))
      .filter(({ lastOffset, producerId }) => lastOffset >= log.stateEnd && producerId >= 0)
      .map(({ baseOffset, lastOffset, producerId, baseSequence, attributes, recordCount }) => {
        return [baseOffset, lastOffset, producerId, baseSequence, attributes & TRANSACTIONAL_BIT, attributes & CONTROL_BIT && recordCount];
      });
  const before = await describe();
  await log.compact(1 << 20);
  expect((await log.read()).records.length).toBeLessThanOrEqual(KEYS);
  expect(await describe()).toEqual(before);
});

test("the largest delete.retention.ms keeps a tombstone, with its timestamp", async () => {
  const log = await openLog(12);
  log.deleteRetentionMs = Number("9223372036854775807");
  for (const key of ["K", "other", "more"]) {
    await putBatch(log, [key]);
    await log.compact(1 << 20);
  }
  expect((await log.read()).records[0]).toMatchObject({ key: "k", value: null, timestampMs: 5 });
});

test("a batch that cannot be decompressed is a trouble of its partition, which does not end the broker", async () => {
  const log = await openLog(13);
  const codec = { id: GZIP, compress: (payload: Uint8Array) => payload };
  const bytes = buildBatch({ records: [{ timestamp: 5n, key: bytesOf("k"), value: null }], codec }, crc32c);
  expect(tryAppendBatch(log.world, log.stream, { baseOffset: 0, lastOffset: 0, maxTimestampMs: 5, bytes }, TERM)).toBe(true);
  await drive(log.world.clock, log.world.storage.flushToObjects());
  await expect(log.compact(1 << 20)).rejects.toMatchObject({ code: "batch-unreadable" });
  expect(log.world.storage.heldBytes).toBe(0);
});

test("a range whose last batch is removed ends with an empty one", async () => {
  const log = await openLog(14);
  log.limits = { maxSpanMs: 100 };
  await fill(log, ["a", "k", "k"]);
  await log.compact(1 << 20);
  expect((await listBatches(log)).map(({ recordCount }) => recordCount)).toEqual([1, 0, 1]);
});
