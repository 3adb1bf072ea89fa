/**
 * Plans a merge of small segment objects: which offset ranges of a partition become one, and which share an output object. Pure: it reads
 * the metadata and the objects' indexes, and no records.
 *
 * Uploads make an object for all partitions every few seconds, so that a partition has a small range in each. A merge copies an hour of
 * them at once, partition by partition, so that a partition has one range an hour. `tier-plan.ts` chooses which of those are merged again.
 */
import { assert } from "../../base/assert.ts";
import type { CommittedRange } from "../ports.ts";
import { BLOCK_ENTRY_BYTES, BLOCK_TARGET_BYTES, INDEX_MAX_BYTES } from "../segment/segment-format.ts";
import type { BlockEntry, SegmentIndex } from "../segment/segment-index.ts";
import { compareStreams, indexBytes } from "../segment/segment-writer.ts";
import type { StreamId } from "../types.ts";
import { isMergedKey } from "../upload/object-keys.ts";

/** What one range of a stream may span, so that retention stays fine enough. */
export interface RangeLimits {
  readonly maxSpanMs: number;
  readonly maxBytes: number;
}

export interface MergeLimits extends RangeLimits {
  /** No range reaches over this offset: what log compaction has seen stays apart from what it has not. */
  readonly border: number;
}

/** Consecutive ranges of a stream that become one. Without ranges, the checkpoint moves alone. */
export interface MergeRun {
  readonly stream: StreamId;
  readonly ranges: readonly CommittedRange[];
  /** The newest checkpoint lies in an object that is merged, and moves as well. */
  readonly checkpoint: { readonly objectKey: string; readonly endOffset: number } | undefined;
}

/** A block of an input object. Only its records in [fromOffset, endOffset) are copied. */
export interface SourceBlock {
  readonly index: SegmentIndex;
  readonly entry: BlockEntry;
  readonly fromOffset: number;
  readonly endOffset: number;
}

/** Blocks that become one; a single one is copied as it is. */
export type PlannedJoin = readonly SourceBlock[];

export interface PlannedRun extends MergeRun {
  readonly joins: readonly PlannedJoin[];
  readonly storedBytes: number;
  /** Retention deletes it within a few merge intervals. It shares objects only with other such runs, so that these objects die whole. */
  readonly isShortLived?: boolean;
  /** It gets an object of its own. */
  readonly isAlone?: boolean;
}

export interface RunSizes {
  readonly objectBytes: number;
  /** A run is divided each time that its stored bytes reach this size. It is at most `objectBytes`. */
  readonly pieceBytes: number;
  readonly largeBytes: number;
}

/**
 * What ranges span that are to become one. Each costs the same, however many there are: a log that was never merged has hundreds of
 * thousands.
 */
export class RangeSpan {
  #sizeBytes = 0;
  #oldestMs = Number.POSITIVE_INFINITY;
  #newestMs = Number.NEGATIVE_INFINITY;

  /** The greatest of the ranges' greatest timestamps. */
  get newestMs(): number {
    return this.#newestMs;
  }

  /** Whether all of them are still within the limits with `range`. */
  hasRoom({ maxTimestampMs, sizeBytes }: CommittedRange, limits: RangeLimits, beginMs = maxTimestampMs): boolean {
    const spanMs = Math.max(this.#newestMs, maxTimestampMs) - Math.min(this.#oldestMs, maxTimestampMs, beginMs);
    return this.#sizeBytes + sizeBytes <= limits.maxBytes && spanMs <= limits.maxSpanMs;
  }

  /** `beginMs`: no record of the range is older. */
  add({ maxTimestampMs, sizeBytes }: CommittedRange, beginMs = maxTimestampMs): void {
    this.#sizeBytes += sizeBytes;
    this.#oldestMs = Math.min(this.#oldestMs, maxTimestampMs, beginMs);
    this.#newestMs = Math.max(this.#newestMs, maxTimestampMs);
  }
}

/** Runs of consecutive `ranges` that `isInput` accepts, each within the limits. */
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
    // Only the newest timestamp of a range is known. A merged range may reach back to the range before it.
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
 * Memory of a pass, in units of `objectBytes`: a pack's inputs, what was read for nothing, and twice the objects. These are there with
 * their joined blocks at first, and with the store's copy later.
 */
export const OUTPUT_MEMORY_SHARE = 3.25;
/** Blocks that are not joined are in memory twice, so that a run of them can be this much larger than `objectBytes`. */
export const MAX_RUN_SHARE = OUTPUT_MEMORY_SHARE / 2;
const MAX_BLOCKS = Math.floor((INDEX_MAX_BYTES - indexBytes(1, 0)) / BLOCK_ENTRY_BYTES);

/**
 * The blocks of a run from `keepFrom` on, small ones joined: less to ask for and to decompress, and a smaller index. A large run is divided
 * between ranges. Its rest is not left small if memory allows, because that would be copied again.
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
    // A range without blocks lies below the log start. It is released, not copied.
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

/** A small block is likely to be joined with others, which takes a third copy. */
function memoryOf({ entry }: SourceBlock): number {
  return entry.storedBytes * (entry.rawBytes <= BLOCK_TARGET_BYTES / 2 ? 3 : 2);
}

/** Packs that are planned at once: one for the first runs of several streams, one for their second runs, and so on. */
const PACK_COUNT = 4;

/**
 * Runs in the order in which an object holds them -> packs of up to about `objectBytes`, each of which is read at once. One larger run is a
 * pack by itself. An object has one section for each stream, so a pack has only one run of a stream that is not alone.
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

/** The runs of each object that a pack becomes. Those that share objects are divided at `pieceBytes`. */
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

/** Blocks of a stream that lie in the range: an object may hold others, which were never committed. */
function blocksOf(index: SegmentIndex, stream: StreamId, range: CommittedRange, keepFrom: number): SourceBlock[] {
  const { endOffset } = range;
  const fromOffset = Math.max(range.baseOffset, keepFrom);
  if (fromOffset >= endOffset) return [];
  const entries = index.listBlocks(range.storedAs ?? stream, fromOffset, endOffset);
  assert(entries !== undefined, "an input holds what the metadata log says");
  return entries.map((entry) => ({ index, entry, fromOffset, endOffset }));
}
