/**
 * Plans a merge of small segment objects. It decides which offset ranges of a partition become one range, and which ranges share an output
 * object. The code has no side effects. It uses only the metadata and the objects' indexes, and reads no records.
 *
 * A broker uploads one object for all its partitions every few seconds, so a partition has a small range in each. A merge copies an hour of
 * those objects at once, partition by partition, so that a partition has one range for each hour. `tier-plan.ts` chooses which of those
 * ranges are merged again.
 */
import { assert } from "../../base/assert.ts";
import type { CommittedRange } from "../ports.ts";
import { BLOCK_ENTRY_BYTES, BLOCK_TARGET_BYTES, INDEX_MAX_BYTES } from "../segment/segment-format.ts";
import type { BlockEntry, SegmentIndex } from "../segment/segment-index.ts";
import { compareStreams, indexBytes } from "../segment/segment-writer.ts";
import type { StreamId } from "../types.ts";
import { isMergedKey } from "../upload/object-keys.ts";

/**
 * The largest time span and size of an offset range that a merge or log compaction creates. Retention deletes a range only as a whole, so a
 * larger range would keep expired records for too long.
 */
export interface RangeLimits {
  readonly maxSpanMs: number;
  readonly maxBytes: number;
}

export interface MergeLimits extends RangeLimits {
  /**
   * The offset up to which the partition is compacted. No merged range may cross it, so that compacted and uncompacted records stay in
   * separate ranges.
   */
  readonly border: number;
}

/**
 * Consecutive offset ranges of a partition that a merge turns into one range. If `ranges` is empty, only the partition's producer state
 * checkpoint is copied.
 */
export interface MergeRun {
  readonly stream: StreamId;
  readonly ranges: readonly CommittedRange[];
  /**
   * This is set if the partition's newest producer state checkpoint is in one of the merged objects. It is then copied to the new object
   * too.
   */
  readonly checkpoint: { readonly objectKey: string; readonly endOffset: number } | undefined;
}

/** A block of an input object. Only its records in [fromOffset, endOffset) are copied. */
export interface SourceBlock {
  readonly index: SegmentIndex;
  readonly entry: BlockEntry;
  readonly fromOffset: number;
  readonly endOffset: number;
}

/** Input blocks that a merge joins into one block. If there is only one, it is normally copied unchanged. */
export type PlannedJoin = readonly SourceBlock[];

export interface PlannedRun extends MergeRun {
  readonly joins: readonly PlannedJoin[];
  readonly storedBytes: number;
  /**
   * True if retention will delete the records of this merged range within a few merge intervals. Such ranges are put into an object only
   * with each other, so that the whole object can be deleted soon.
   */
  readonly isShortLived?: boolean;
  /** True if the merged range gets a segment object of its own, which it shares with no other partition. */
  readonly isAlone?: boolean;
}

export interface RunSizes {
  readonly objectBytes: number;
  /**
   * The size in the bucket at which a merged offset range is closed, and the remaining input goes into a new range. This size is at most
   * `objectBytes`, the target size of a merged object.
   */
  readonly pieceBytes: number;
  readonly largeBytes: number;
}

/**
 * Tracks the total size and the time span of the offset ranges that are to be merged into one. Adding a range takes constant time. That
 * matters because a partition that was never merged can have hundreds of thousands of ranges.
 */
export class RangeSpan {
  #sizeBytes = 0;
  #oldestMs = Number.POSITIVE_INFINITY;
  #newestMs = Number.NEGATIVE_INFINITY;

  /** The newest record timestamp in all offset ranges that were added. */
  get newestMs(): number {
    return this.#newestMs;
  }

  /** Returns whether the total size and the time span would stay within `limits` if the given offset range were added. */
  hasRoom({ maxTimestampMs, sizeBytes }: CommittedRange, limits: RangeLimits, beginMs = maxTimestampMs): boolean {
    const spanMs = Math.max(this.#newestMs, maxTimestampMs) - Math.min(this.#oldestMs, maxTimestampMs, beginMs);
    return this.#sizeBytes + sizeBytes <= limits.maxBytes && spanMs <= limits.maxSpanMs;
  }

  /** Adds an offset range. `beginMs` is a lower bound for the timestamps of its records. */
  add({ maxTimestampMs, sizeBytes }: CommittedRange, beginMs = maxTimestampMs): void {
    this.#sizeBytes += sizeBytes;
    this.#oldestMs = Math.min(this.#oldestMs, maxTimestampMs, beginMs);
    this.#newestMs = Math.max(this.#newestMs, maxTimestampMs);
  }
}

/**
 * Groups the offset ranges that `isInput` accepts into lists of consecutive ranges. Each list can be merged into one range within `limits`.
 */
export function findRuns(
  ranges: readonly CommittedRange[],
  isInput: (range: CommittedRange) => boolean,
  limits: MergeLimits,
): readonly (readonly CommittedRange[])[] {
  const runs: CommittedRange[][] = [];
  let run: CommittedRange[] = [];
  let span = new RangeSpan();
  const close = (): void => {
    if (run.length > 0) runs.push(run);
    run = [];
    span = new RangeSpan();
  };
  for (const [at, range] of ranges.entries()) {
    if (!isInput(range)) {
      close();
      continue;
    }
    const last = run.at(-1);
    // Estimate the timestamp of the range's oldest record, because the metadata has only the newest one. A range that was merged before can
    // span a long time, so assume that it begins where the preceding range ends.
    const beginMs = isMergedKey(range.objectKey) ? (ranges[at - 1]?.maxTimestampMs ?? Number.NEGATIVE_INFINITY) : range.maxTimestampMs;
    const isNext = last?.endOffset === range.baseOffset && range.baseOffset !== limits.border;
    if (!isNext || !span.hasRoom(range, limits, beginMs)) close();
    run.push(range);
    span.add(range, beginMs);
  }
  close();
  return runs;
}

/**
 * The memory that a merge needs, as a multiple of the target object size (`objectBytes`). It is the sum of:
 * - 1 for the downloaded input blocks.
 * - 0.25 for unneeded bytes that are downloaded with them.
 * - 2 for the new objects. Each is in memory twice: first together with its separate blocks, and later together with the object store
 *   client's copy.
 */
export const OUTPUT_MEMORY_SHARE = 3.25;
/**
 * The largest merged offset range, as a multiple of the target object size (`objectBytes`). A merge holds at least two copies of a range's
 * blocks in memory, so a range can be at most half as large as the merge's memory.
 */
export const MAX_RUN_SHARE = OUTPUT_MEMORY_SHARE / 2;
const MAX_BLOCKS = Math.floor((INDEX_MAX_BYTES - indexBytes(1, 0)) / BLOCK_ENTRY_BYTES);

/**
 * Plans the blocks for merging consecutive offset ranges of a partition. Records below `keepFrom` are left out. Small blocks are joined,
 * which means fewer requests, fewer decompressions and a smaller index.
 *
 * A large merge is split into several results, at the boundaries of the input ranges. If memory allows, no small remainder is split off,
 * because it would have to be merged again later.
 */
export function planRun(run: MergeRun, getIndex: (objectKey: string) => SegmentIndex, sizes: RunSizes, keepFrom: number): PlannedRun[] {
  const planned: PlannedRun[] = [];
  let ranges: CommittedRange[] = [];
  let joins = new Joins();
  let restBytes = sizeOf(run.ranges);
  const close = (checkpoint: MergeRun["checkpoint"]): void => {
    if (ranges.length > 0 || checkpoint !== undefined)
      planned.push({ stream: run.stream, ranges, checkpoint, joins: joins.all, storedBytes: joins.storedBytes });
    ranges = [];
    joins = new Joins();
  };
  for (const range of run.ranges) {
    const blocks = blocksOf(getIndex(range.objectKey), run.stream, range, keepFrom);
    const isFull = joins.storedBytes >= sizes.pieceBytes && restBytes >= sizes.largeBytes;
    if (blocks.length === 0 || isFull || !joins.hasRoom(blocks, sizes.objectBytes)) close(undefined);
    restBytes -= range.sizeBytes;
    // An offset range without blocks to copy lies entirely below the log start offset. It is left for retention to drop.
    if (blocks.length === 0) continue;
    ranges.push(range);
    for (const block of blocks) joins.add(block);
  }
  close(run.checkpoint);
  return planned;
}

export function sizeOf(ranges: readonly CommittedRange[]): number {
  return ranges.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

class Joins {
  readonly all: SourceBlock[][] = [];
  storedBytes = 0;
  #lastBytes = 0;
  #memoryBytes = 0;

  hasRoom(blocks: readonly SourceBlock[], objectBytes: number): boolean {
    const memoryBytes = blocks.reduce((sum, block) => sum + memoryOf(block), this.#memoryBytes);
    const hasMemory = memoryBytes <= OUTPUT_MEMORY_SHARE * objectBytes;
    return hasMemory && this.all.length + blocks.length <= MAX_BLOCKS;
  }

  add(block: SourceBlock): void {
    const { rawBytes, storedBytes, leaderEpoch } = block.entry;
    this.storedBytes += storedBytes;
    this.#memoryBytes += memoryOf(block);
    const last = this.all.at(-1);
    if (last !== undefined && last[0]?.entry.leaderEpoch === leaderEpoch && this.#lastBytes + rawBytes <= BLOCK_TARGET_BYTES) {
      last.push(block);
      this.#lastBytes += rawBytes;
      return;
    }
    this.all.push([block]);
    this.#lastBytes = rawBytes;
  }
}

/**
 * Returns the memory that a merge needs for an input block. Every block is in memory twice. A small block is likely to be joined with
 * others, which takes a third copy.
 */
function memoryOf({ entry }: SourceBlock): number {
  return entry.storedBytes * (entry.rawBytes <= BLOCK_TARGET_BYTES / 2 ? 3 : 2);
}

/**
 * The number of packs that a merge fills at the same time. A pack is a group of offset ranges that are downloaded and written together.
 * Several are needed because a segment object can hold only one range of each partition. So the first pack gets each partition's first
 * range, the second pack gets the second, and so on.
 */
const PACK_COUNT = 4;

/**
 * Groups the planned ranges of a merge into *packs* of up to about `objectBytes`. The input of a pack is downloaded at once. `runs` must be
 * in the order in which an object stores partitions. A single larger range is a pack by itself.
 *
 * An object has only one section for each partition. So a pack has at most one range of a partition, apart from ranges that get an object
 * of their own.
 */
export async function* packRuns(
  runs: Iterable<PlannedRun> | AsyncIterable<PlannedRun>,
  objectBytes: number,
  indexLimitBytes = INDEX_MAX_BYTES,
): AsyncGenerator<readonly PlannedRun[]> {
  const packs = Array.from({ length: 2 * PACK_COUNT }, () => new Pack());
  let at = 0;
  let stream: StreamId | undefined;
  for await (const run of runs) {
    let place = 0;
    if (run.isAlone !== true) {
      at = stream !== undefined && compareStreams(stream, run.stream) === 0 ? (at + 1) % PACK_COUNT : 0;
      stream = run.stream;
      place = run.isShortLived === true ? PACK_COUNT + at : at;
    }
    const pack = packs[place]!;
    if (!pack.hasRoom(run, objectBytes, indexLimitBytes)) {
      yield pack.runs;
      packs[place] = new Pack();
    }
    packs[place]!.add(run);
  }
  for (const pack of packs) if (pack.runs.length > 0) yield pack.runs;
}

/**
 * Divides the offset ranges that a merge has downloaded together among new segment objects. Returns the ranges of each object. A range with
 * `isAlone` gets its own object. The others share objects, and a shared object is full once it has `pieceBytes`.
 */
export function dividePack(runs: readonly PlannedRun[], pieceBytes: number): PlannedRun[][] {
  const objects: PlannedRun[][] = [];
  let shared: PlannedRun[] | undefined;
  let sharedBytes = 0;
  for (const run of runs) {
    if (run.isAlone === true) {
      objects.push([run]);
      continue;
    }
    if (shared === undefined || sharedBytes >= pieceBytes) {
      [shared, sharedBytes] = [[], 0];
      objects.push(shared);
    }
    shared.push(run);
    sharedBytes += run.storedBytes;
  }
  return objects;
}

class Pack {
  readonly runs: PlannedRun[] = [];
  #storedBytes = 0;
  #blockCount = 0;
  #lastSharing: StreamId | undefined;

  hasRoom({ stream, storedBytes, joins, isAlone }: PlannedRun, objectBytes: number, indexLimitBytes: number): boolean {
    if (this.runs.length === 0) return true;
    if (this.#storedBytes + storedBytes > objectBytes) return false;
    if (isAlone !== true && this.#lastSharing !== undefined && compareStreams(this.#lastSharing, stream) === 0) return false;
    return indexBytes(this.runs.length + 1, this.#blockCount + joins.length) <= indexLimitBytes;
  }

  add(run: PlannedRun): void {
    this.runs.push(run);
    if (run.isAlone !== true) this.#lastSharing = run.stream;
    this.#storedBytes += run.storedBytes;
    this.#blockCount += run.joins.length;
  }
}

/**
 * Lists the partition's blocks in a segment object that belong to `range`, from the offset `keepFrom` on. The object may hold further
 * blocks of the partition that the metadata log never accepted.
 */
function blocksOf(index: SegmentIndex, stream: StreamId, range: CommittedRange, keepFrom: number): SourceBlock[] {
  const { endOffset } = range;
  const fromOffset = Math.max(range.baseOffset, keepFrom);
  if (fromOffset >= endOffset) return [];
  const entries = index.listBlocks(range.storedAs ?? stream, fromOffset, endOffset);
  assert(entries !== undefined, "an input holds what the metadata log says");
  return entries.map((entry) => ({ index, entry, fromOffset, endOffset }));
}
