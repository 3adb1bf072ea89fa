/**
 * Merges segment objects: one *pass* copies what its streams have in many objects into few, and names the new places in the metadata log.
 *
 * No record of a log is removed: batches are copied byte for byte. Each stream of an object is judged by itself when it is committed, so
 * that a pass may run beside uploads, retention, deleted topics and other brokers' passes. What a crash leaves behind is an object that
 * nobody names.
 *
 * A damaged block stays where it is, and so does the rest of its range; the pass goes on without it.
 */

import { assert } from "../../base/assert.ts";
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Jobs } from "../../base/jobs.ts";
import type { Pacer } from "../../base/rates/pacer.ts";
import { Turns } from "../../base/turns.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { MemoryBudget } from "../cache/memory-budget.ts";
import type { SegmentCache } from "../cache/segment-cache.ts";
import type { CheckpointPlace, CommittedRange, CommittedRangesPort, ObjectReplacementPort, Replacement } from "../ports.ts";
import type { CompressionBudget } from "../segment/compression-budget.ts";
import { type IsBatchCompressed, rawBlockBytes } from "../segment/data-block.ts";
import { isUnreadable, readIndex, SHORT_TAIL_BYTES } from "../segment/read-index.ts";
import { BLOCK_ENTRY_BYTES, SEGMENT_TAIL_BYTES, STREAM_ENTRY_BYTES } from "../segment/segment-format.ts";
import type { SegmentIndex } from "../segment/segment-index.ts";
import { compareStreams, type FinishedBlock, SegmentWriter, segmentBytes, writeSegment } from "../segment/segment-writer.ts";
import { type StreamId, streamKey } from "../types.ts";
import { findLargeBytes } from "../upload/large-ranges.ts";
import { isMergedKey, isYieldedKey, mergedKey, yieldedKey } from "../upload/object-keys.ts";
import type { ObjectWriter } from "../upload/object-writer.ts";
import { DamagedSource, hasYielded, joinBlocks, type TrimBatch } from "./block-joiner.ts";
import { InputBytes } from "./input-bytes.ts";
import { findRuns, type MergeLimits, type MergeRun, OUTPUT_MEMORY_SHARE, type PlannedRun, packRuns, planRun } from "./merge-plan.ts";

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
  readonly isBatchCompressed: IsBatchCompressed;
  readonly trimBatch: TrimBatch;
  /** Of a merged object, about. */
  readonly objectBytes: number;
  /** Shared with uploads. */
  readonly budget: MemoryBudget;
  /** Of the bytes that are read and written. Shared with log compaction. */
  readonly pacer: Pacer;
}

export interface MergeStream extends MergeLimits {
  readonly stream: StreamId;
  /** Records below it are not copied. Nobody reads them any more. Default: all are copied. */
  readonly keepFrom?: number;
  /** Only these runs are merged, and only where that saves ranges. Default: everything that lies in the inputs. */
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

interface Output {
  readonly bytes: Uint8Array;
  readonly replacements: readonly Replacement[];
  /** Some blocks still wait for their compression. */
  readonly hasYielded: boolean;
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
  outputCount: number;
  outputBytes: number;
}

/** Objects whose ranges are this large on average gain nothing. */
const SMALL_SHARE = 1 / 4;
/** Indexes also list what nobody refers to any more. A pass takes no more inputs when that has used this share of `objectBytes`. */
const DEAD_INDEX_SHARE = 1 / 4;
const INDEXES_AT_ONCE = 4;
const WHOLE_OBJECT = "*";
/** The damage may have happened on the way here, or an operator may have restored the object. */
const DAMAGE_RETRY_MS = 86_400_000;

export class Merger {
  readonly #options: MergerOptions;
  /** By object: the streams whose part cannot be read, or WHOLE_OBJECT. They are left where they are, and tried again once a day. */
  readonly #damaged = new Map<string, Set<string>>();
  #damageClearedMs: number;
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
    this.#damageClearedMs = options.clock.monotonicMs();
    const { metrics } = options;
    this.#mergedObjects = metrics.counter("weir_merge_objects_total", "Segment objects that were made of smaller ones.");
    this.#mergedBytes = metrics.counter("weir_merge_object_bytes_total", "Bytes of segment objects that were made of smaller ones.");
    metrics.observedGauge(
      "weir_merge_damaged_ranges",
      "Damaged parts of segment objects that merging has met in the last day and left in their place.",
      () => [...this.#damaged.values()].reduce((sum, { size }) => sum + size, 0),
    );
  }

  get objectBytes(): number {
    return this.#options.objectBytes;
  }

  get largeBytes(): number {
    return findLargeBytes(this.#options.objectBytes);
  }

  isLarge(range: CommittedRange): boolean {
    return range.sizeBytes >= this.largeBytes;
  }

  /**
   * Whether merging is done with the range. It is large, or it lies between large ones and is alone in its object. A large range may still
   * share its object, and is then copied once.
   */
  isFinal(stream: StreamId, range: CommittedRange): boolean {
    if (this.isLarge(range)) return true;
    const { objectKey } = range;
    if (!this.isEnclosed(stream, range) || this.isSmall(objectKey)) return false;
    // Forks add references, so the index is the better witness.
    const ownReferences = this.#options.ranges.getCheckpoint(stream)?.objectKey === objectKey ? 2 : 1;
    return !(this.#isShared.get(objectKey) ?? this.#options.replacements.describeObject(objectKey)?.references !== ownReferences);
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
    const parts = this.#damaged.get(objectKey);
    return parts === undefined || !(parts.has(WHOLE_OBJECT) || parts.has(streamKey(stream)));
  }

  /**
   * Keys of the small objects in which these streams have data or their checkpoint. A month of 1,000 partitions has 720,000 ranges: others
   * get their turns between.
   */
  async findInputs(streams: readonly MergeStream[]): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    const turns = new Turns(this.#options.clock);
    this.#forgetOldDamage();
    for (const { stream } of streams) {
      for (const key of this.#getUnmergedKeys(stream)) if (this.canCopy(stream, key)) keys.add(key);
      if (turns.isOver) await turns.next();
      const checkpoint = this.#options.ranges.getCheckpoint(stream);
      if (checkpoint !== undefined && this.#canMove(stream, checkpoint)) keys.add(checkpoint.objectKey);
    }
    for (const key of keys) if (!this.isSmall(key)) keys.delete(key);
    return keys;
  }

  hasSpareProcessors(): boolean {
    return this.#options.compression.hasRoom();
  }

  /** Keys of the objects in which these streams have blocks that wait for their compression. */
  async findYielded(streams: readonly MergeStream[]): Promise<readonly string[]> {
    const keys = new Set<string>();
    const turns = new Turns(this.#options.clock);
    for (const { stream, keepFrom = 0 } of streams) {
      for (const { objectKey, endOffset } of this.#options.ranges.getRanges(stream)) {
        if (isYieldedKey(objectKey) && endOffset > keepFrom && this.canCopy(stream, objectKey)) keys.add(objectKey);
      }
      if (turns.isOver) await turns.next();
    }
    return [...keys];
  }

  #forgetOldDamage(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#damaged.size > 0 && nowMs - this.#damageClearedMs < DAMAGE_RETRY_MS) return;
    this.#damaged.clear();
    this.#damageClearedMs = nowMs;
  }

  #getUnmergedKeys(stream: StreamId): readonly string[] {
    const { ranges } = this.#options;
    const token = ranges.getRangesToken?.(stream);
    const known = token && this.#unmergedKeys.get(token);
    if (known !== undefined) return known;
    const keys: string[] = [];
    for (const { objectKey } of ranges.getRanges(stream)) if (!isMergedKey(objectKey)) keys.push(objectKey);
    if (token !== undefined) this.#unmergedKeys.set(token, keys);
    return keys;
  }

  /** Objects whose ranges are small on average are merged. */
  isSmall(objectKey: string): boolean {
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
    const { objectBytes, budget } = this.#options;
    const { keys, indexBytes } = this.#chooseInputs(inputs);
    const lease = await budget.acquire(OUTPUT_MEMORY_SHARE * objectBytes + indexBytes, signal);
    try {
      const indexes = await this.#readIndexes(keys, indexBytes + DEAD_INDEX_SHARE * objectBytes, signal);
      const pass: Pass = { indexes, signal, mustCompress, outputCount: 0, outputBytes: 0 };
      const runs = this.#plan(streams, indexes);
      for await (const packed of packRuns(runs, objectBytes)) await this.#mergeRuns(packed, pass);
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
    const objectKey = await writer.write(object, signal, mergedKey);
    const moved = checkpoints.map(({ stream, place }) => toReplacement({ stream, ranges: [], checkpoint: place }, []));
    const request = { objectKey, objectSizeBytes: object.length, replacements: moved };
    return await replacements.replaceRanges(request);
  }

  /** Undefined: the object is missing or its index is damaged. Rejects with a Trouble of the store. */
  async readIndex(key: string, signal: AbortSignal, tailBytes = SHORT_TAIL_BYTES): Promise<SegmentIndex | undefined> {
    if (this.#damaged.get(key)?.has(WHOLE_OBJECT)) return undefined;
    const read = (): Promise<SegmentIndex | undefined> => readIndex(this.#options, key, tailBytes, signal);
    try {
      // What was damaged on its way here is whole when it is read again.
      const index = await read().catch((error: unknown) => (isUnreadable(error) ? read() : Promise.reject(error)));
      const isReferenced = (this.#options.replacements.describeObject(key)?.references ?? 0) > 0;
      if (index === undefined && isReferenced) this.#noteDamage(undefined, key, `segment object ${key} is missing`);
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
    for (let at = 0; at < keys.length && heldBytes <= maxBytes; at += INDEXES_AT_ONCE) {
      const some = keys.slice(at, at + INDEXES_AT_ONCE);
      for (const index of await Promise.all(some.map((key) => this.readIndex(key, signal, SEGMENT_TAIL_BYTES)))) {
        if (index === undefined) continue;
        indexes.set(index.objectKey, index);
        heldBytes += index.sizeBytes;
      }
    }
    return indexes;
  }

  async *#plan(streams: readonly MergeStream[], indexes: ReadonlyMap<string, SegmentIndex>): AsyncGenerator<PlannedRun> {
    const turns = new Turns(this.#options.clock);
    for (const stream of [...streams].sort((left, right) => compareStreams(left.stream, right.stream))) {
      if (turns.isOver) await turns.next();
      yield* this.#planStream(stream, indexes);
    }
  }

  #planStream({ stream, keepFrom = 0, runs: chosen, ...limits }: MergeStream, indexes: ReadonlyMap<string, SegmentIndex>): PlannedRun[] {
    const { ranges, objectBytes } = this.#options;
    const isInput = ({ objectKey }: CommittedRange): boolean => indexes.has(objectKey) && this.canCopy(stream, objectKey);
    const current = ranges.getCheckpoint(stream);
    const checkpoint = current !== undefined && this.#canMove(stream, current) && indexes.has(current.objectKey) ? current : undefined;
    const anySpan = { ...limits, maxSpanMs: Number.POSITIVE_INFINITY };
    const found = chosen?.flatMap((run) => findRuns(run, isInput, anySpan)) ?? findRuns(ranges.getRanges(stream), isInput, limits);
    const runs: MergeRun[] = found.map((run) => ({ stream, ranges: run, checkpoint: undefined }));
    runs.push({ ...(runs.pop() ?? { stream, ranges: [] }), checkpoint });
    const planned = runs.flatMap((run) => planRun(run, (key) => indexes.get(key)!, objectBytes, keepFrom));
    if (chosen !== undefined) return planned.filter((run) => run.ranges.length > 1);
    // A run spans an eighth of what retention keeps at most, so a stream whose uploads make several runs has a short retention.
    const isShortLived =
      found.length > 1 && Number.isFinite(Math.min(limits.maxSpanMs, limits.maxBytes)) && !isMergedKey(found[0]![0]!.objectKey);
    return planned.map((run) => ({ ...run, isShortLived }));
  }

  /** A fork's checkpoint is its source's until it has one of its own. Whoever opens the fork must be able to tell them apart. */
  #canMove(stream: StreamId, { storedAs, objectKey }: CheckpointPlace): boolean {
    return storedAs === undefined && this.canCopy(stream, objectKey);
  }

  /** Runs that turn out to be damaged are left out, and the rest is tried again. */
  async #mergeRuns(packed: readonly PlannedRun[], pass: Pass): Promise<void> {
    const { writer, replacements, clock, pacer } = this.#options;
    const startMs = clock.monotonicMs();
    let runs = packed.filter((run) => this.#isCurrent(run));
    for (;;) {
      if (runs.length === 0) return;
      const built = await this.#build(runs, pass);
      if ("bytes" in built) {
        const sizeBytes = built.bytes.length;
        const objectKey = await writer.write(built.bytes, pass.signal, (key) => mergedKey(built.hasYielded ? yieldedKey(key) : key));
        await replacements.replaceRanges({ objectKey, objectSizeBytes: sizeBytes, replacements: built.replacements });
        pass.outputCount += 1;
        pass.outputBytes += sizeBytes;
        this.#mergedObjects.add(1);
        this.#mergedBytes.add(sizeBytes);
        await pacer.spend(2 * sizeBytes, clock.monotonicMs() - startMs, pass.signal);
        pass.signal.throwIfAborted();
        return;
      }
      runs = runs.filter((run) => run !== built.damaged);
    }
  }

  /** Deleted topics and expired ranges are not worth the copy. */
  #isCurrent({ stream, ranges, checkpoint }: PlannedRun): boolean {
    const port = this.#options.ranges;
    const [first] = ranges;
    if (first === undefined) return port.getCheckpoint(stream)?.objectKey === checkpoint?.objectKey;
    return port.findRange(stream, first.baseOffset)?.objectKey === first.objectKey;
  }

  async #build(runs: readonly PlannedRun[], { indexes, signal, mustCompress }: Pass): Promise<Output | { readonly damaged: PlannedRun }> {
    const { store, cache, crc32c, clock, pacer } = this.#options;
    const isOwed = runs.some(({ joins }) => joins.some(hasYielded));
    const catchesUp = isOwed && (mustCompress || this.hasSpareProcessors());
    const input = await InputBytes.read(store, runs, pacer.bytesPerSecond, signal);
    const incomplete = runs.find((run) => run.ranges.some(({ objectKey }) => input.missing.has(objectKey)));
    if (incomplete !== undefined) {
      for (const objectKey of input.missing) this.#noteDamage(incomplete.stream, objectKey, `segment object ${objectKey} is missing`);
      return { damaged: incomplete };
    }
    const turns = new Turns(clock);
    const sections: { readonly run: PlannedRun; readonly blocks: readonly FinishedBlock[]; readonly checkpoint: Uint8Array | undefined }[] =
      [];
    for (const run of runs) {
      try {
        const blocks: FinishedBlock[] = [];
        for (const join of run.joins) {
          blocks.push(await joinBlocks(run.stream, join, input.get, catchesUp, this.#options));
          if (turns.isOver) await turns.next();
        }
        const index = run.checkpoint && indexes.get(run.checkpoint.objectKey);
        const entry = index?.findStream(run.stream);
        const checkpoint = index === undefined || entry === undefined ? undefined : await cache.readCheckpoint(index, entry);
        if (run.checkpoint !== undefined && checkpoint === undefined) return { damaged: run };
        sections.push({ run, blocks, checkpoint });
      } catch (error) {
        if (error instanceof DamagedSource) this.#noteDamage(run.stream, error.objectKey, error.message);
        else if (isUnreadable(error) && run.checkpoint !== undefined) this.#noteDamage(run.stream, run.checkpoint.objectKey, error.message);
        else throw error;
        return { damaged: run };
      }
    }
    const blocks = sections.flatMap((section) => section.blocks);
    const storedBytes = blocks.reduce((sum, { stored }) => sum + stored.length, 0);
    const checkpointBytes = sections.reduce((sum, { checkpoint }) => sum + (checkpoint?.length ?? 0), 0);
    const writer = new SegmentWriter(allocateUnfilled(segmentBytes(runs.length, blocks.length, storedBytes, checkpointBytes)), crc32c);
    for (const { run, blocks: own, checkpoint } of sections) {
      assert((checkpoint === undefined) === (run.checkpoint === undefined), "a checkpoint was read where one moves");
      writer.beginStream(run.stream, checkpoint && { bytes: checkpoint, endOffset: run.checkpoint!.endOffset });
      for (const block of own) {
        writer.addBlock(block);
        if (turns.isOver) await turns.next();
      }
    }
    return {
      bytes: writer.finish(),
      replacements: sections.map((section) => toReplacement(section.run, section.blocks)),
      hasYielded: isOwed && !catchesUp,
    };
  }

  /** Without a stream, nothing in the object can be read. */
  #noteDamage(stream: StreamId | undefined, objectKey: string, message: string): void {
    const part = stream === undefined ? WHOLE_OBJECT : streamKey(stream);
    const parts = this.#damaged.get(objectKey) ?? new Set();
    if (parts.has(part)) return;
    this.#damaged.set(objectKey, parts.add(part));
    const fields = stream === undefined ? { objectKey } : { partition: part, objectKey };
    this.#options.logger.error("merge.damaged", `the records stay where they are: ${message}`, fields);
  }
}

function toReplacement({ stream, ranges, checkpoint }: MergeRun, blocks: readonly FinishedBlock[]): Replacement {
  const baseOffset = ranges[0]?.baseOffset ?? checkpoint?.endOffset ?? 0;
  return {
    stream,
    baseOffset,
    endOffset: ranges.at(-1)?.endOffset ?? baseOffset,
    maxTimestampMs: ranges.reduce((max, range) => Math.max(max, range.maxTimestampMs), ranges[0]?.maxTimestampMs ?? 0),
    sizeBytes: blocks.reduce((sum, { rawBytes, batchCount }) => sum + rawBytes - rawBlockBytes(batchCount, 0), 0),
    objectKeys: ranges.map(({ objectKey }) => objectKey),
    checkpointKey: checkpoint?.objectKey,
  };
}
