/**
 * Merges small segment objects in the bucket into larger ones. One *pass* copies the records of its partitions from many objects into few,
 * and records the new locations in the metadata log.
 *
 * No record of a log is removed, and batches are copied byte for byte. The controller accepts or rejects each partition of a new object
 * separately. So a pass can run at the same time as uploads, retention, topic deletions and other brokers' passes. A crash leaves at most
 * an object that the metadata does not refer to.
 *
 * A large offset range gets an object of its own, and so does a small range between large ones. Old ranges whose metadata was moved to the
 * bucket (a page) count as one large range, and are never merged.
 *
 * A damaged block stays in its old object, and so does the rest of its range. The pass continues without that range.
 */

import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { forEachInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Jobs, RunningJob } from "../../base/jobs.ts";
import type { RateLimiter } from "../../base/rates/rate-limiter.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { MemoryBudget } from "../cache/memory-budget.ts";
import type { SegmentCache } from "../cache/segment-cache.ts";
import type { CheckpointPlace, CommittedRange, CommittedRangesPort, ObjectReplacement, ObjectReplacementPort } from "../ports.ts";
import type { CompressionBudget } from "../segment/compression-budget.ts";
import { isUnreadable, readIndex, SHORT_TAIL_BYTES } from "../segment/read-index.ts";
import { BLOCK_ENTRY_BYTES, type BlockCodec, SEGMENT_TAIL_BYTES, STREAM_ENTRY_BYTES } from "../segment/segment-format.ts";
import type { SegmentIndex } from "../segment/segment-index.ts";
import { compareStreams, writeSegment } from "../segment/segment-writer.ts";
import { type StreamId, streamKey } from "../types.ts";
import { findLargeBytes, TINY_RANGE_BYTES } from "../upload/large-ranges.ts";
import { isMergedKey, isYieldedKey, mergedKey, yieldedKey } from "../upload/object-keys.ts";
import type { ObjectWriter } from "../upload/object-writer.ts";
import { hasYielded } from "./block-joiner.ts";
import { DamagedParts } from "./damaged-parts.ts";
import { countParallelReads, InputBytes } from "./input-bytes.ts";
import { MERGE_JOB, type MergeJob } from "./merge-job.ts";
import { makeOutput, type Output, type OutputBlock, type Section, toReplacement } from "./merge-output.ts";
import {
  dividePack,
  findRuns,
  type MergeLimits,
  type MergeRun,
  OUTPUT_MEMORY_SHARE,
  type PlannedRun,
  packRuns,
  planRun,
  type RunSizes,
  sizeOf,
} from "./merge-plan.ts";

export interface MergerOptions {
  readonly store: ObjectStore;
  readonly ranges: CommittedRangesPort;
  readonly replacements: ObjectReplacementPort;
  readonly cache: SegmentCache;
  readonly writer: ObjectWriter;
  readonly clock: Clock;
  readonly jobs: Jobs;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly zstdLevel: number;
  readonly compression: Pick<CompressionBudget, "hasRoom">;
  /** The approximate size of a merged object. */
  readonly objectBytes: number;
  /** The memory budget, which merging shares with uploads. */
  readonly budget: MemoryBudget;
  /** The pool of buffers, which merging shares with log compaction. */
  readonly buffers: BufferPool;
  /** Limits the rate of the bytes that are read and written. Shared with log compaction. */
  readonly limiter: RateLimiter;
}

export interface MergeStream extends MergeLimits {
  readonly stream: StreamId;
  /** The partition's records below this offset are not copied, because nobody reads them any more. By default all records are copied. */
  readonly keepFrom?: number;
  /**
   * The partition's offset ranges to merge. Each inner list has consecutive ranges that become one range. A list is merged only if that
   * reduces the number of ranges, or moves a range out of an object that it shares with other partitions. By default, all of the
   * partition's ranges in the input objects are merged.
   */
  readonly runs?: readonly (readonly CommittedRange[])[];
}

/** New content for the newest producer state checkpoint of a partition. `place` says where the old content is stored. */
export interface RestatedCheckpoint {
  readonly stream: StreamId;
  readonly place: CheckpointPlace;
  readonly bytes: Uint8Array;
}

export interface MergeResult {
  readonly inputCount: number;
  readonly outputCount: number;
  readonly outputBytes: number;
}

interface OffsetSpan {
  readonly baseOffset: number;
  readonly endOffset: number;
}

interface UnmergedRanges {
  readonly keys: readonly string[];
  /** How many of these ranges are below TINY_RANGE_BYTES. */
  readonly tinyCount: number;
}

interface Pass {
  readonly indexes: ReadonlyMap<string, SegmentIndex>;
  readonly signal: AbortSignal;
  /** If true, this merge compresses the blocks that uploads left uncompressed, even if CPU time is scarce. */
  readonly mustCompress: boolean;
  readonly sizes: RunSizes;
  /** Limits the total size of the merged objects that are being built or uploaded at the same time. */
  readonly window: MemoryBudget;
  /** The most recent requests of this merge to record new objects in the metadata log. They may still be pending. */
  readonly commits: Promise<void>[];
  outputCount: number;
  outputBytes: number;
}

/**
 * An object is merged only if its offset ranges are smaller, on average, than this share of the target object size. Merging larger ranges
 * gains nothing.
 */
const SMALL_SHARE = 1 / 4;
/**
 * A merge keeps the whole index of each input object in memory, including the entries for data that is already deleted or merged. This is
 * the memory allowed for such entries, as a fraction of the target object size (`objectBytes`). Once it is used up, the merge takes no more
 * input objects.
 */
const DEAD_INDEX_SHARE = 1 / 4;
/** A larger cache allows no more entries than this, because the blocks must fit into the cache for spans, which does not grow. */
const TINY_INDEX_MAX_BYTES = 4 * 1024 * 1024;
const MAX_INDEXES_AT_ONCE = 16;
/**
 * S3 accepts only about 90 MB/s in one request. So if merging's rate limit is above this value, merged objects are made proportionally
 * smaller than the target size, and are uploaded in parallel. They shrink to no less than MIN_PIECE_SHARE of the target size. That is 1.5
 * times the size at which an offset range becomes too large to be merged again.
 */
const WHOLE_OBJECTS_BYTES_PER_SECOND = 300 * 1024 * 1024;
const MIN_PIECE_SHARE = 3 / 16;
const UNCOMMITTED_PACKS = 3;
const WHOLE_OBJECT = "*";

export class Merger {
  readonly #options: MergerOptions;
  /**
   * The damaged parts of segment objects, which merging skips. A part is either one partition's data in an object, or the whole object
   * (WHOLE_OBJECT).
   */
  readonly #damaged: DamagedParts;
  /**
   * Caches, for each partition, its small offset ranges in unmerged segment objects. The WeakMap's key comes from
   * `getRangesToken`, and is replaced whenever the partition's ranges change. So an unchanged partition is not scanned again.
   */
  readonly #unmerged = new WeakMap<object, UnmergedRanges>();
  /**
   * Caches, for each partition, the offsets from the start of its first large range to the end of its last one. A range is large if it is
   * too big to be merged again (`isLarge`). The WeakMap's key comes from `getRangesToken`, and is replaced whenever the partition's ranges
   * change.
   */
  readonly #largeSpans = new WeakMap<object, OffsetSpan>();
  /** Maps an object's key to whether the object holds several partitions. It has only the objects whose index was read. */
  readonly #isShared = new Map<string, boolean>();
  readonly #mergedObjects: Counter;
  readonly #mergedBytes: Counter;

  constructor(options: MergerOptions) {
    this.#options = options;
    this.#damaged = new DamagedParts(options.clock);
    const { metrics } = options;
    this.#mergedObjects = metrics.counter("weir_merge_objects_total", "Segment objects written by merging smaller ones.");
    this.#mergedBytes = metrics.counter("weir_merge_object_bytes_total", "Bytes of segment objects written by merging smaller ones.");
    metrics.observedGauge(
      "weir_merge_damaged_ranges",
      "Damaged parts of segment objects that merging found in the last day and skipped.",
      () => this.#damaged.count,
    );
  }

  get objectBytes(): number {
    return this.#options.objectBytes;
  }

  get largeBytes(): number {
    return findLargeBytes(this.#options.objectBytes);
  }

  isLarge(range: CommittedRange): boolean {
    return range.page !== undefined || range.sizeBytes >= this.largeBytes;
  }

  /**
   * Returns whether an offset range is never joined with other ranges again. That is so in two cases:
   * - The range is large (`isLarge`). If it shares its object with other partitions, it is still copied once, to an object of its own.
   * - The range is small, but the partition has large ranges before and after it, and its object holds no other partition.
   */
  isFinal(stream: StreamId, range: CommittedRange): boolean {
    if (this.isLarge(range)) return true;
    const { objectKey } = range;
    if (!this.isEnclosed(stream, range) || this.isPending(range)) return false;
    // The object's index says whether the object holds several partitions. If the index was not read yet, the metadata's count of
    // references to the object is used instead. That count is less exact, because cloned topics add references too.
    const ownReferences = this.#options.ranges.getCheckpoint(stream)?.objectKey === objectKey ? 2 : 1;
    return !(this.#isShared.get(objectKey) ?? this.#options.replacements.describeObject(objectKey)?.references !== ownReferences);
  }

  /**
   * Returns whether an offset range must be copied out of an object that is known to hold other partitions too. A large range (`isLarge`)
   * should have an object of its own, and so should a small range between large ones.
   */
  isMisplaced(stream: StreamId, range: CommittedRange): boolean {
    if (range.page !== undefined || this.#isShared.get(range.objectKey) !== true) return false;
    return this.isLarge(range) || (this.isEnclosed(stream, range) && !this.isPending(range));
  }

  /** Drops the cached facts about segment objects that no partition refers to any more. */
  forgetUnused(): void {
    const { replacements } = this.#options;
    for (const key of this.#isShared.keys()) if ((replacements.describeObject(key)?.references ?? 0) === 0) this.#isShared.delete(key);
  }

  /**
   * Returns whether the partition has a large offset range both before and after the given offsets. A range is large if it is too big to be
   * merged again (`isLarge`).
   */
  isEnclosed(stream: StreamId, { baseOffset, endOffset }: OffsetSpan): boolean {
    const { ranges } = this.#options;
    const token = ranges.getRangesToken?.(stream);
    let span = token && this.#largeSpans.get(token);
    if (span === undefined) {
      const large = ranges.getRanges(stream).filter((range) => this.isLarge(range));
      span = { baseOffset: large[0]?.baseOffset ?? 0, endOffset: large.at(-1)?.endOffset ?? 0 };
      if (token !== undefined) this.#largeSpans.set(token, span);
    }
    return baseOffset > span.baseOffset && endOffset < span.endOffset;
  }

  /** Returns whether merging may read the partition's data from this object. It may not if that data was found to be damaged. */
  canCopy(stream: StreamId, objectKey: string): boolean {
    const parts = this.#damaged.listSkipped(objectKey);
    return parts === undefined || !(parts.has(WHOLE_OBJECT) || parts.has(streamKey(stream)));
  }

  /**
   * Returns the keys of the segment objects to merge. An object qualifies if its offset ranges are small on average, and it holds a small
   * range or the producer state checkpoint of one of these partitions. The search yields to the event loop regularly, because 1,000
   * partitions have 720,000 ranges after a month.
   */
  async findInputs(streams: readonly MergeStream[]): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    const slices = new TimeSlices(this.#options.clock, "merging");
    this.#damaged.review();
    for (const { stream } of streams) {
      for (const key of this.#getUnmerged(stream).keys) if (this.canCopy(stream, key)) keys.add(key);
      if (slices.isOver) await slices.next();
      const checkpoint = this.#options.ranges.getCheckpoint(stream);
      if (checkpoint !== undefined && this.#canMove(stream, checkpoint) && !this.#isWithLarge(stream, checkpoint))
        keys.add(checkpoint.objectKey);
    }
    for (const key of keys) if (!this.#isSmall(key)) keys.delete(key);
    return keys;
  }

  #isWithLarge(stream: StreamId, { objectKey, endOffset }: CheckpointPlace): boolean {
    const range = this.#options.ranges.findRange(stream, endOffset - 1);
    return range?.objectKey === objectKey && this.isLarge(range);
  }

  hasSpareProcessors(): boolean {
    return this.#options.compression.hasRoom();
  }

  /** Returns the keys of the objects in which these partitions have blocks that an upload left uncompressed for lack of CPU time. */
  async findYielded(streams: readonly MergeStream[]): Promise<readonly string[]> {
    const keys = new Set<string>();
    const slices = new TimeSlices(this.#options.clock, "merging");
    for (const { stream, keepFrom = 0 } of streams) {
      for (const { objectKey, endOffset } of this.#options.ranges.getRanges(stream)) {
        if (isYieldedKey(objectKey) && endOffset > keepFrom && this.canCopy(stream, objectKey)) keys.add(objectKey);
      }
      if (slices.isOver) await slices.next();
    }
    return [...keys];
  }

  /**
   * Returns whether tiny ranges make the indexes of the unmerged objects take more than a sixth of their cache. With 2 GiB of memory,
   * 1,000 slow partitions reach that after 36 uploads. Readers go through the objects partition by partition, so they would soon read each
   * index again for each block. Larger ranges do not count, because after an hour they are often so large that they are never copied again.
   */
  async hasManyTinyRanges(streams: readonly MergeStream[]): Promise<boolean> {
    const { clock, cache } = this.#options;
    const counts = new Map<string, number>();
    let [rangeCount, spareCount, fullestCount] = [0, 0, 0];
    await forEachInSlices(new TimeSlices(clock, "merging"), streams, ({ stream }) => {
      const { keys, tinyCount } = this.#getUnmerged(stream);
      rangeCount += keys.length;
      spareCount += Math.max(tinyCount - 1, 0);
      for (const key of keys) {
        counts.set(key, (counts.get(key) ?? 0) + 1);
        fullestCount = Math.max(fullestCount, counts.get(key)!);
      }
    });
    // A partition that has moved here needs the whole index of its former owner's objects. So each object counts like the fullest one.
    const indexBytes = counts.size * fullestCount * (STREAM_ENTRY_BYTES + BLOCK_ENTRY_BYTES);
    return spareCount > 0 && (indexBytes * spareCount) / rangeCount >= Math.min(cache.indexCapacityBytes / 6, TINY_INDEX_MAX_BYTES);
  }

  #getUnmerged(stream: StreamId): UnmergedRanges {
    const { ranges } = this.#options;
    const token = ranges.getRangesToken?.(stream);
    const known = token && this.#unmerged.get(token);
    if (known !== undefined) return known;
    const found = { keys: [] as string[], tinyCount: 0 };
    for (const range of ranges.getRanges(stream)) {
      if (isMergedKey(range.objectKey) || this.isLarge(range)) continue;
      found.keys.push(range.objectKey);
      if (range.sizeBytes < TINY_RANGE_BYTES) found.tinyCount += 1;
    }
    if (token !== undefined) this.#unmerged.set(token, found);
    return found;
  }

  /** Returns whether an offset range is small and is still in the object in which it was uploaded, so that it awaits its first merge. */
  isPending(range: CommittedRange): boolean {
    return !this.isLarge(range) && this.#isSmall(range.objectKey);
  }

  /**
   * Returns whether an object should be merged. That is so if it is not itself the result of a merge, and its offset ranges are small on
   * average.
   */
  #isSmall(objectKey: string): boolean {
    if (isMergedKey(objectKey)) return false;
    const object = this.#options.replacements.describeObject(objectKey);
    return object !== undefined && object.sizeBytes < SMALL_SHARE * this.#options.objectBytes * Math.max(object.references, 1);
  }

  /**
   * Merges the oldest objects in `inputs`, as many as there is memory for their indexes. With `mustCompress`, it compresses any
   * uncompressed blocks even if CPU time is scarce. Rejects with a `Trouble` error if the object store or the metadata log fails, and with
   * `signal.reason` on an abort.
   */
  async merge(
    streams: readonly MergeStream[],
    inputs: ReadonlySet<string>,
    signal: AbortSignal,
    mustCompress = false,
  ): Promise<MergeResult> {
    const { objectBytes, budget, limiter } = this.#options;
    const { keys, indexBytes } = this.#chooseInputs(inputs);
    const lease = await budget.acquire(OUTPUT_MEMORY_SHARE * objectBytes + indexBytes, signal);
    try {
      const indexes = await this.#readIndexes(keys, indexBytes + DEAD_INDEX_SHARE * objectBytes, signal);
      const pieceShare = Math.min(Math.max(WHOLE_OBJECTS_BYTES_PER_SECOND / limiter.bytesPerSecond, MIN_PIECE_SHARE), 1);
      const sizes = { objectBytes, pieceBytes: pieceShare * objectBytes, largeBytes: this.largeBytes };
      const pass: Pass = {
        indexes,
        signal,
        mustCompress,
        sizes,
        window: new MemoryBudget(objectBytes),
        commits: [],
        outputCount: 0,
        outputBytes: 0,
      };
      await this.#mergePacks(packRuns(this.#plan(streams, pass), objectBytes), pass);
      return { inputCount: indexes.size, outputCount: pass.outputCount, outputBytes: pass.outputBytes };
    } finally {
      lease.release();
    }
  }

  /**
   * Writes one object with new content for the producer state checkpoints of some partitions. Returns for each checkpoint whether it has
   * replaced the old one. Rejects with a `Trouble` error if the object store or the metadata log fails, or with `signal.reason`.
   */
  async restate(checkpoints: readonly RestatedCheckpoint[], signal: AbortSignal): Promise<readonly boolean[]> {
    const { writer, replacements, crc32c } = this.#options;
    const sections = checkpoints.map(({ stream, place, bytes }) => ({
      stream,
      blocks: [],
      checkpoint: { bytes, endOffset: place.endOffset },
    }));
    const object = writeSegment(sections, crc32c);
    const objectKey = await writer.write(object, "background", signal, mergedKey);
    const moved = checkpoints.map(({ stream, place }) => toReplacement({ stream, ranges: [], checkpoint: place }, []));
    const request = { objectKey, objectSizeBytes: object.length, replacements: moved };
    return await replacements.replaceRanges(request);
  }

  /**
   * Reads the index of a segment object. Returns undefined if the object is missing or its index is damaged. Rejects if the object store
   * fails.
   */
  async readIndex(key: string, signal: AbortSignal, tailBytes = SHORT_TAIL_BYTES): Promise<SegmentIndex | undefined> {
    if (this.#damaged.listSkipped(key)?.has(WHOLE_OBJECT)) return undefined;
    const read = (): Promise<SegmentIndex | undefined> => readIndex(this.#options, key, tailBytes, signal);
    try {
      // An index that looks damaged is read a second time, because it may only have been corrupted in transit.
      const index = await read().catch((error: unknown) => (isUnreadable(error) ? read() : Promise.reject(error)));
      const isReferenced = (this.#options.replacements.describeObject(key)?.references ?? 0) > 0;
      if (index === undefined && isReferenced) this.#noteDamage(undefined, key, `segment object ${key} is missing`);
      if (index !== undefined) this.#isShared.set(key, index.streamCount > 1);
      return index;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.#noteDamage(undefined, key, error.message);
      return undefined;
    }
  }

  #chooseInputs(keys: ReadonlySet<string>): { readonly keys: readonly string[]; readonly indexBytes: number } {
    const { replacements, objectBytes } = this.#options;
    const known = [...keys].flatMap((key) => {
      const object = replacements.describeObject(key);
      return object === undefined ? [] : [{ key, ...object }];
    });
    known.sort((left, right) => left.number - right.number);
    const chosen: string[] = [];
    let indexBytes = 0;
    for (const { key, references } of known) {
      const ownBytes = references * (BLOCK_ENTRY_BYTES + STREAM_ENTRY_BYTES);
      if (indexBytes + ownBytes > objectBytes && chosen.length >= 2) break;
      indexBytes += ownBytes;
      chosen.push(key);
    }
    return { keys: chosen, indexBytes };
  }

  /**
   * Reads the indexes of a merge's input objects, until they take more than `maxBytes`. Missing and damaged objects are left out. Consumers
   * that read such an object get the error themselves.
   */
  async #readIndexes(keys: readonly string[], maxBytes: number, signal: AbortSignal): Promise<ReadonlyMap<string, SegmentIndex>> {
    const indexes = new Map<string, SegmentIndex>();
    let heldBytes = 0;
    const atOnce = Math.min(countParallelReads(this.#options.limiter.bytesPerSecond), MAX_INDEXES_AT_ONCE);
    for (let at = 0; at < keys.length && heldBytes <= maxBytes; at += atOnce) {
      const some = keys.slice(at, at + atOnce);
      for (const index of await Promise.all(some.map((key) => this.readIndex(key, signal, SEGMENT_TAIL_BYTES)))) {
        if (index === undefined) continue;
        indexes.set(index.objectKey, index);
        heldBytes += index.sizeBytes;
      }
    }
    return indexes;
  }

  async *#plan(streams: readonly MergeStream[], pass: Pass): AsyncGenerator<PlannedRun> {
    const slices = new TimeSlices(this.#options.clock, "merging");
    for (const stream of await sortInSlices(slices, streams, (left, right) => compareStreams(left.stream, right.stream))) {
      if (slices.isOver) await slices.next();
      yield* this.#planStream(stream, pass);
    }
  }

  #planStream({ stream, keepFrom = 0, runs: chosen, ...limits }: MergeStream, { indexes, sizes }: Pass): PlannedRun[] {
    const { ranges } = this.#options;
    const isInput = ({ objectKey, page }: CommittedRange): boolean =>
      page === undefined && indexes.has(objectKey) && this.canCopy(stream, objectKey);
    const current = ranges.getCheckpoint(stream);
    const checkpoint = current !== undefined && this.#canMove(stream, current) && indexes.has(current.objectKey) ? current : undefined;
    const anySpan = { ...limits, maxSpanMs: Number.POSITIVE_INFINITY };
    const found = chosen?.flatMap((run) => findRuns(run, isInput, anySpan)) ?? findRuns(ranges.getRanges(stream), isInput, limits);
    const runs: MergeRun[] = found.map((run) => ({ stream, ranges: run, checkpoint: undefined }));
    runs.push({ ...(runs.pop() ?? { stream, ranges: [] }), checkpoint });
    const isAlone = (run: readonly CommittedRange[]): boolean =>
      sizeOf(run) >= sizes.largeBytes ||
      (run.length > 0 && this.isEnclosed(stream, { baseOffset: run[0]!.baseOffset, endOffset: run.at(-1)!.endOffset }));
    const planned = runs
      .flatMap((run) => planRun(run, (key) => indexes.get(key)!, sizes, keepFrom))
      .map((run) => ({ ...run, isAlone: isAlone(run.ranges) }));
    if (chosen !== undefined) return planned.filter((run) => run.ranges.length > 1 || run.isAlone);
    // Detect a partition with a short retention. One merged offset range may span at most an eighth of the retention time or size. If the
    // uploads since the last merge already need several such ranges (`found`), their records will expire within a few merge intervals.
    const isShortLived =
      found.length > 1 && Number.isFinite(Math.min(limits.maxSpanMs, limits.maxBytes)) && !isMergedKey(found[0]![0]!.objectKey);
    return planned.map((run) => ({ ...run, isShortLived }));
  }

  /**
   * Returns whether merging may copy a partition's producer state checkpoint to a new object. A cloned partition uses its source's
   * checkpoint until it has its own. Such a borrowed checkpoint is not copied, because the code that opens the clone must be able to tell
   * that it belongs to the source.
   */
  #canMove(stream: StreamId, { storedAs, objectKey }: CheckpointPlace): boolean {
    return storedAs === undefined && this.canCopy(stream, objectKey);
  }

  /**
   * Carries out a planned merge. The offset ranges come in groups of about one object's size, called packs. The input of a pack is
   * downloaded while the objects of the previous pack are uploaded and recorded in the metadata log.
   */
  async #mergePacks(packs: AsyncIterable<readonly PlannedRun[]>, pass: Pass): Promise<void> {
    const { clock, limiter } = this.#options;
    try {
      for await (const packed of packs) {
        const startMs = clock.monotonicMs();
        const movedBytes = await this.#startPack(packed, pass);
        await limiter.spend(movedBytes, clock.monotonicMs() - startMs, pass.signal);
        pass.signal.throwIfAborted();
      }
    } finally {
      await Promise.allSettled(pass.commits);
    }
    await Promise.all(pass.commits);
  }

  /**
   * Downloads the input for one group of planned ranges, and builds the new objects. Resolves once their uploads have begun, with the
   * bytes that count against the rate limit. Those are twice the new objects, and the gaps that were read with their input.
   */
  async #startPack(packed: readonly PlannedRun[], pass: Pass): Promise<number> {
    const { buffers, limiter } = this.#options;
    const runs = packed.filter((run) => this.#isCurrent(run));
    if (runs.length === 0) return 0;
    const input = await InputBytes.read(this.#options, runs, limiter.bytesPerSecond, pass.signal);
    if (pass.commits.length >= UNCOMMITTED_PACKS) await pass.commits.shift();
    const writes: Promise<ObjectReplacement>[] = [];
    let sizeBytes = 0;
    try {
      for (const ofObject of dividePack(runs, pass.sizes.pieceBytes)) {
        const lease = await pass.window.acquire(storedBytesOf(ofObject), pass.signal);
        const output = await this.#build(ofObject, input, pass);
        sizeBytes += output?.bytes.length ?? 0;
        if (output === undefined) lease.release();
        else writes.push(markHandled(this.#write(output, pass.signal).finally(() => lease.release())));
      }
    } finally {
      pass.commits.push(markHandled(this.#commit(writes, pass)));
    }
    input.giveBack(buffers);
    return 2 * sizeBytes + input.gapBytes;
  }

  async #write({ bytes, memory, replacements, hasYielded }: Output, signal: AbortSignal): Promise<ObjectReplacement> {
    const objectKey = await this.#options.writer.write(bytes, "background", signal, (key) => mergedKey(hasYielded ? yieldedKey(key) : key));
    const objectSizeBytes = bytes.length;
    this.#options.buffers.give(memory);
    return { objectKey, objectSizeBytes, replacements };
  }

  /**
   * Records uploaded objects in the metadata log. All are submitted in one event-loop iteration, so that they share one log entry. If one
   * object has failed, the others are still recorded.
   */
  async #commit(writes: readonly Promise<ObjectReplacement>[], pass: Pass): Promise<void> {
    const { replacements } = this.#options;
    const commit = async (write: PromiseSettledResult<ObjectReplacement>): Promise<void> => {
      if (write.status === "rejected") throw write.reason;
      const { objectKey, objectSizeBytes } = write.value;
      await replacements.replaceRanges({ objectKey, objectSizeBytes, replacements: write.value.replacements });
      pass.outputCount += 1;
      pass.outputBytes += objectSizeBytes;
      this.#mergedObjects.add(1);
      this.#mergedBytes.add(objectSizeBytes);
    };
    const written = await Promise.allSettled(writes);
    for (const result of await Promise.allSettled(written.map(commit))) if (result.status === "rejected") throw result.reason;
  }

  /**
   * Returns whether the input of a planned merge is still in use. If the topic was deleted or the records have expired since the plan was
   * made, they are not worth copying.
   */
  #isCurrent({ stream, ranges, checkpoint }: PlannedRun): boolean {
    const port = this.#options.ranges;
    const [first] = ranges;
    if (first === undefined) return port.getCheckpoint(stream)?.objectKey === checkpoint?.objectKey;
    return port.findRange(stream, first.baseOffset)?.objectKey === first.objectKey;
  }

  /** Builds one merged segment object. Ranges whose input turns out to be damaged are left out. Returns undefined if all are damaged. */
  async #build(runs: readonly PlannedRun[], input: InputBytes, pass: Pass): Promise<Output | undefined> {
    const { jobs, zstdLevel, buffers } = this.#options;
    const isOwed = runs.some(({ joins }) => joins.some(hasYielded));
    const catchesUp = isOwed && (pass.mustCompress || this.hasSpareProcessors());
    const job = jobs.start(MERGE_JOB, zstdLevel);
    try {
      const sections: Section[] = [];
      for (const run of runs) {
        const blocks = await this.#join(run, input, catchesUp, job);
        const checkpoint = blocks && (await this.#readCheckpoint(run, pass));
        if (blocks === undefined || (run.checkpoint !== undefined && checkpoint === undefined)) continue;
        sections.push({ run, blocks, checkpoint, hasYielded: !catchesUp && run.joins.some(hasYielded) });
      }
      return sections.length === 0 ? undefined : await makeOutput(sections, job, buffers);
    } finally {
      job.close();
    }
  }

  /**
   * Returns the blocks of one merged offset range, or undefined if an input is missing or damaged. If `catchesUp` is true, blocks that an
   * upload left uncompressed for lack of CPU time are compressed now.
   */
  async #join(run: PlannedRun, input: InputBytes, catchesUp: boolean, job: RunningJob<MergeJob>): Promise<OutputBlock[] | undefined> {
    const { stream } = run;
    const missing = run.ranges.filter(({ objectKey }) => input.missing.has(objectKey));
    for (const { objectKey } of missing) this.#noteDamage(stream, objectKey, `segment object ${objectKey} is missing`);
    if (missing.length > 0) return undefined;
    const blocks: OutputBlock[] = [];
    for (const join of run.joins) {
      const sources = join.map((source) => input.get(source));
      const result = await job.step("join", { stream, sources, isOwed: catchesUp && hasYielded(join) });
      if (result.kind === "damaged") {
        this.#noteDamage(stream, result.objectKey, result.message);
        return undefined;
      }
      const { entry, stored } = sources[0]!;
      blocks.push(result.kind === "joined" ? result.block : { ...entry, stored, codec: entry.codec as BlockCodec });
    }
    return blocks;
  }

  /**
   * Reads the partition's producer state checkpoint from an input object, so that the merge can copy it to the new object. Returns
   * undefined if the plan copies no checkpoint with these ranges, or if the checkpoint is missing or damaged.
   */
  async #readCheckpoint({ stream, checkpoint }: PlannedRun, pass: Pass): Promise<Uint8Array | undefined> {
    const index = checkpoint && pass.indexes.get(checkpoint.objectKey);
    const entry = index?.findStream(stream);
    if (index === undefined || entry === undefined) return undefined;
    try {
      return await this.#options.cache.readCheckpoint(index, entry);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.#noteDamage(stream, index.objectKey, error.message);
      return undefined;
    }
  }

  /** Records and logs that a partition's data in an object is damaged. If `stream` is undefined, the whole object is unreadable. */
  #noteDamage(stream: StreamId | undefined, objectKey: string, message: string): void {
    const part = stream === undefined ? WHOLE_OBJECT : streamKey(stream);
    if (!this.#damaged.add(objectKey, part)) return;
    const fields = stream === undefined ? { objectKey } : { partition: part, objectKey };
    this.#options.logger.error(
      "merge.damaged",
      `merging of segment objects skips damaged records and leaves them unchanged: ${message}`,
      fields,
    );
  }
}

const storedBytesOf = (runs: readonly PlannedRun[]): number => runs.reduce((sum, { storedBytes }) => sum + storedBytes, 0);

/** Keeps a promise that is awaited only later from causing an unhandled rejection meanwhile. */
function markHandled<Result>(promise: Promise<Result>): Promise<Result> {
  promise.catch(() => undefined);
  return promise;
}
