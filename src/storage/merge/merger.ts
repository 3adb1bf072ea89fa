/**
 * Merges small segment objects in the bucket into larger ones. One *pass* copies the records of its partitions from many objects into few,
 * and commits the new locations to the metadata log.
 *
 * No record of a log is removed: batches are copied byte for byte. Each stream of an object is judged by itself when it is committed, so
 * that a pass may run beside uploads, retention, deleted topics and other brokers' passes. What a crash leaves behind is an object that
 * nobody names.
 *
 * A large range, and a small one between large ones, gets an object of its own. A page counts as a large range, and is never an input.
 *
 * A damaged block stays where it is, and so does the rest of its range; the pass goes on without it.
 */

import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { sortInSlices } from "../../base/collections/in-slices.ts";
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
import { findLargeBytes } from "../upload/large-ranges.ts";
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
  /** Shared with uploads. */
  readonly budget: MemoryBudget;
  /** Shared with log compaction. */
  readonly buffers: BufferPool;
  /** Limits the rate of the bytes that are read and written. Shared with log compaction. */
  readonly limiter: RateLimiter;
}

export interface MergeStream extends MergeLimits {
  readonly stream: StreamId;
  /** Records below it are not copied. Nobody reads them any more. Default: all are copied. */
  readonly keepFrom?: number;
  /** Only these runs are merged, and only where that saves ranges or gives one its own object. Default: everything in the inputs. */
  readonly runs?: readonly (readonly CommittedRange[])[];
}

/** New content for the newest checkpoint of a stream. */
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

interface Pass {
  readonly indexes: ReadonlyMap<string, SegmentIndex>;
  readonly signal: AbortSignal;
  /** Blocks that uploads left uncompressed are compressed, even if processors become scarce. */
  readonly mustCompress: boolean;
  readonly sizes: RunSizes;
  /** Bounds the objects that are being built or written. */
  readonly window: MemoryBudget;
  /** The commits of the newest packs. */
  readonly commits: Promise<void>[];
  outputCount: number;
  outputBytes: number;
}

/** Objects whose ranges are this large on average gain nothing. */
const SMALL_SHARE = 1 / 4;
/** Indexes also list what nobody refers to any more. A pass takes no more inputs when that has used this share of `objectBytes`. */
const DEAD_INDEX_SHARE = 1 / 4;
const MAX_INDEXES_AT_ONCE = 16;
/**
 * S3 takes about 90 MB/s in one request. Above this limit of merging, a pack is therefore written as several objects side by side. These
 * still have one and a half times the size of a large range.
 */
const WHOLE_OBJECTS_BYTES_PER_SECOND = 300 * 1024 * 1024;
const MIN_PIECE_SHARE = 3 / 16;
const UNCOMMITTED_PACKS = 3;
const WHOLE_OBJECT = "*";

export class Merger {
  readonly #options: MergerOptions;
  /** A part is that of a stream, or WHOLE_OBJECT. */
  readonly #damaged: DamagedParts;
  /** By the token of a stream's ranges, so that unchanged streams are not walked again. */
  readonly #unmergedKeys = new WeakMap<object, readonly string[]>();
  /** By the same token: the offsets from the stream's first large range to its last one. */
  readonly #largeSpans = new WeakMap<object, OffsetSpan>();
  /** By object, as far as indexes were read: whether it holds several streams. */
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
   * Whether merging is done with the range. It is large, or it lies between large ones and is alone in its object. A large range may still
   * share its object, and is then copied once.
   */
  isFinal(stream: StreamId, range: CommittedRange): boolean {
    if (this.isLarge(range)) return true;
    const { objectKey } = range;
    if (!this.isEnclosed(stream, range) || this.isPending(range)) return false;
    // Forks add references, so the index is the better witness.
    const ownReferences = this.#options.ranges.getCheckpoint(stream)?.objectKey === objectKey ? 2 : 1;
    return !(this.#isShared.get(objectKey) ?? this.#options.replacements.describeObject(objectKey)?.references !== ownReferences);
  }

  /** The range should have an object of its own, and its object's index has shown other streams. */
  isMisplaced(stream: StreamId, range: CommittedRange): boolean {
    if (range.page !== undefined || this.#isShared.get(range.objectKey) !== true) return false;
    return this.isLarge(range) || (this.isEnclosed(stream, range) && !this.isPending(range));
  }

  /** Forgets what it knows about objects that nothing refers to. */
  forgetUnused(): void {
    const { replacements } = this.#options;
    for (const key of this.#isShared.keys()) if ((replacements.describeObject(key)?.references ?? 0) === 0) this.#isShared.delete(key);
  }

  /** The stream has large ranges before and behind it. */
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

  /** False: the stream's part of the object has been found damaged. */
  canCopy(stream: StreamId, objectKey: string): boolean {
    const parts = this.#damaged.listSkipped(objectKey);
    return parts === undefined || !(parts.has(WHOLE_OBJECT) || parts.has(streamKey(stream)));
  }

  /**
   * Keys of the small objects in which these streams have small ranges or their checkpoint. A month of 1,000 partitions has 720,000 ranges:
   * others get their turns between.
   */
  async findInputs(streams: readonly MergeStream[]): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    const slices = new TimeSlices(this.#options.clock, "merging");
    this.#damaged.review();
    for (const { stream } of streams) {
      for (const key of this.#getUnmergedKeys(stream)) if (this.canCopy(stream, key)) keys.add(key);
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

  /** Keys of the objects in which these streams have blocks that wait for their compression. */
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

  #getUnmergedKeys(stream: StreamId): readonly string[] {
    const { ranges } = this.#options;
    const token = ranges.getRangesToken?.(stream);
    const known = token && this.#unmergedKeys.get(token);
    if (known !== undefined) return known;
    const keys: string[] = [];
    for (const range of ranges.getRanges(stream)) if (!isMergedKey(range.objectKey) && !this.isLarge(range)) keys.push(range.objectKey);
    if (token !== undefined) this.#unmergedKeys.set(token, keys);
    return keys;
  }

  /** The range waits for its first merge. */
  isPending(range: CommittedRange): boolean {
    return !this.isLarge(range) && this.#isSmall(range.objectKey);
  }

  /** Objects whose ranges are small on average are merged. */
  #isSmall(objectKey: string): boolean {
    if (isMergedKey(objectKey)) return false;
    const object = this.#options.replacements.describeObject(objectKey);
    return object !== undefined && object.sizeBytes < SMALL_SHARE * this.#options.objectBytes * Math.max(object.references, 1);
  }

  /**
   * One pass over the oldest `inputs`, as many as their indexes fit in memory. Rejects with a Trouble when the store or the log do not
   * answer, or with `signal.reason`. `mustCompress`: as in `Pass`.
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

  /** Writes one object with the checkpoints. Answers for each whether it has taken the old one's place. Rejects as `merge` does. */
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

  /** Undefined: the object is missing or its index is damaged. Rejects with a store Trouble. */
  async readIndex(key: string, signal: AbortSignal, tailBytes = SHORT_TAIL_BYTES): Promise<SegmentIndex | undefined> {
    if (this.#damaged.listSkipped(key)?.has(WHOLE_OBJECT)) return undefined;
    const read = (): Promise<SegmentIndex | undefined> => readIndex(this.#options, key, tailBytes, signal);
    try {
      // What was damaged on its way here is whole when it is read again.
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

  /** Without those that are gone or damaged: reads report those to their readers. */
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
    // A run spans an eighth of what retention keeps at most, so a stream whose uploads make several runs has a short retention.
    const isShortLived =
      found.length > 1 && Number.isFinite(Math.min(limits.maxSpanMs, limits.maxBytes)) && !isMergedKey(found[0]![0]!.objectKey);
    return planned.map((run) => ({ ...run, isShortLived }));
  }

  /** A fork's checkpoint is its source's until it has one of its own. Whoever opens the fork must be able to tell them apart. */
  #canMove(stream: StreamId, { storedAs, objectKey }: CheckpointPlace): boolean {
    return storedAs === undefined && this.canCopy(stream, objectKey);
  }

  /** A pack is read while the objects of the one before are written and committed. */
  async #mergePacks(packs: AsyncIterable<readonly PlannedRun[]>, pass: Pass): Promise<void> {
    const { clock, limiter } = this.#options;
    try {
      for await (const packed of packs) {
        const startMs = clock.monotonicMs();
        const sizeBytes = await this.#startPack(packed, pass);
        await limiter.spend(2 * sizeBytes, clock.monotonicMs() - startMs, pass.signal);
        pass.signal.throwIfAborted();
      }
    } finally {
      await Promise.allSettled(pass.commits);
    }
    await Promise.all(pass.commits);
  }

  /** Returns the bytes of the pack's objects when their writes have begun. */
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
    return sizeBytes;
  }

  async #write({ bytes, memory, replacements, hasYielded }: Output, signal: AbortSignal): Promise<ObjectReplacement> {
    const objectKey = await this.#options.writer.write(bytes, "background", signal, (key) => mergedKey(hasYielded ? yieldedKey(key) : key));
    const objectSizeBytes = bytes.length;
    this.#options.buffers.give(memory);
    return { objectKey, objectSizeBytes, replacements };
  }

  /**
   * Commits in one event-loop iteration, so that the objects share a slot of the metadata log. A failed object does not stop the others.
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

  /** Deleted topics and expired ranges are not worth the copy. */
  #isCurrent({ stream, ranges, checkpoint }: PlannedRun): boolean {
    const port = this.#options.ranges;
    const [first] = ranges;
    if (first === undefined) return port.getCheckpoint(stream)?.objectKey === checkpoint?.objectKey;
    return port.findRange(stream, first.baseOffset)?.objectKey === first.objectKey;
  }

  /** Without the runs that turn out to be damaged. Undefined: all are. */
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

  /** Undefined: an input is missing or damaged. `catchesUp`: a join that has yielded is compressed. */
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

  /** Undefined: the run moves none, or it is gone or damaged. */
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

  /** Without a stream, nothing in the object can be read. */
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

/** Its rejection is handled later. */
function markHandled<Result>(promise: Promise<Result>): Promise<Result> {
  promise.catch(() => undefined);
  return promise;
}
