/**
 * Finds the batch for a ListOffsets request by timestamp. The metadata has the maximum timestamp of each stored offset range, and an
 * object's index has that of each block. So a lookup usually needs two ranged GETs, for one object's index and for one block. It needs more
 * only if the searched offsets begin or end inside a block, and the result is in another block.
 *
 * Old ranges are listed in pages. The maximum timestamp of a page is known too, so a page is read only if it
 * can contain the result.
 */
import type { CommittedRange } from "../ports.ts";
import type { DataBlock } from "../segment/data-block.ts";
import type { ObjectReader } from "./object-reader.ts";
import { readMembers } from "./paged-ranges.ts";
import type { StreamLog } from "./stream-log.ts";

export interface TimedBatch {
  readonly baseOffset: number;
  readonly maxTimestampMs: number;
}

/**
 * Returns the first batch whose maximum timestamp is at least `timestampMs`. Only batches with fromOffset <= lastOffset < endOffset count.
 */
export async function findFirstAtTime(
  log: StreamLog,
  objects: ObjectReader,
  timestampMs: number,
  fromOffset: number,
  endOffset: number,
): Promise<TimedBatch | undefined> {
  let offset = fromOffset;
  // Offsets below `tailStartOffset` are searched in segment objects, and later ones in the WAL's index. `tailStartOffset` may advance while
  // the objects are read. The loop then runs again, for the offsets that have meanwhile moved from the WAL to objects.
  while (offset < Math.min(endOffset, log.tailStartOffset)) {
    const objectsEnd = Math.min(endOffset, log.tailStartOffset);
    let found: TimedBatch | undefined;
    await walkRanges(log, objects, {
      order: (ranges) => ranges,
      isWanted: (range) => found === undefined && overlaps(range, offset, objectsEnd) && range.maxTimestampMs >= timestampMs,
      visit: async (range) => {
        found = await findInRange(log, objects, range, offset, objectsEnd, (maximum) => maximum >= timestampMs, firstMatch(timestampMs));
      },
    });
    if (found !== undefined) return found;
    offset = objectsEnd;
  }
  const index = log.index;
  for (let sequence = index.find(offset); sequence < index.endSequence; sequence += 1) {
    if (index.lastOffset(sequence) >= endOffset) return undefined;
    const maxTimestampMs = index.maxTimestampMs(sequence);
    if (maxTimestampMs >= timestampMs) return { baseOffset: index.baseOffset(sequence), maxTimestampMs };
  }
  return undefined;
}

/** Returns the batch with the highest timestamp. If several have it, the earliest one is returned. */
export async function findGreatestTime(
  log: StreamLog,
  objects: ObjectReader,
  fromOffset: number,
  endOffset: number,
): Promise<TimedBatch | undefined> {
  const tailStart = log.tailStartOffset;
  let best: TimedBatch | undefined;
  const index = log.index;
  for (let sequence = index.find(Math.max(fromOffset, tailStart)); sequence < index.endSequence; sequence += 1) {
    if (index.lastOffset(sequence) >= endOffset) break;
    const maxTimestampMs = index.maxTimestampMs(sequence);
    if (best === undefined || maxTimestampMs > best.maxTimestampMs) best = { baseOffset: index.baseOffset(sequence), maxTimestampMs };
  }
  const objectsEnd = Math.min(endOffset, tailStart);
  const isCandidate = (maximum: number, base: number) =>
    best === undefined || maximum > best.maxTimestampMs || (maximum === best.maxTimestampMs && base < best.baseOffset);
  await walkRanges(log, objects, {
    // The range with the highest timestamp comes first, and the earlier one in a tie. Once a batch with that timestamp is found, ranges
    // with lower ones need not be read.
    order: (ranges) => ranges.toSorted((a, b) => b.maxTimestampMs - a.maxTimestampMs || a.baseOffset - b.baseOffset),
    isWanted: (range) => overlaps(range, fromOffset, objectsEnd) && isCandidate(range.maxTimestampMs, range.baseOffset),
    visit: async (range) => {
      for (;;) {
        const found = await findInRange(log, objects, range, fromOffset, objectsEnd, isCandidate, greatestMatch);
        if (found === undefined || !isCandidate(found.maxTimestampMs, found.baseOffset)) return;
        best = found;
      }
    },
  });
  return best;
}

interface RangeWalk {
  /**
   * Returns offset ranges in the order in which to visit them. It is applied to the partition's ranges in the in-memory metadata, and to
   * the ranges that each page lists.
   */
  order(ranges: readonly CommittedRange[]): readonly CommittedRange[];
  /**
   * Returns whether an offset range should be searched. If it returns false for a page, all ranges that the page lists
   * are skipped.
   */
  isWanted(range: CommittedRange): boolean;
  /**
   * Searches one offset range of a segment object. It is never called for a page. It may be called twice with the same
   * range.
   */
  visit(range: CommittedRange): Promise<void>;
}

/**
 * Visits a partition's uploaded offset ranges, and descends depth first into the pages that list old ranges. The walk
 * restarts if a page that it is reading has been removed from the metadata.
 */
async function walkRanges({ id }: StreamLog, { ranges: source }: ObjectReader, { order, isWanted, visit }: RangeWalk): Promise<void> {
  const walk = async (ranges: readonly CommittedRange[], root?: CommittedRange): Promise<boolean> => {
    for (const range of order(ranges)) {
      if (!isWanted(range)) continue;
      if (range.page === undefined) await visit(range);
      else {
        const members = await readMembers(source, id, range, root ?? range);
        if (members === undefined || !(await walk(members, root ?? range))) return false;
      }
    }
    return true;
  };
  for (let isDone = false; !isDone;) isDone = await walk(source.getRanges(id));
}

function overlaps(range: CommittedRange, fromOffset: number, endOffset: number): boolean {
  return range.endOffset > fromOffset && range.baseOffset < endOffset;
}

type MatchBatch = (block: DataBlock, first: number, end: number) => number | undefined;

function firstMatch(timestampMs: number): MatchBatch {
  return (block, first, end) => {
    for (let i = first; i < end; i += 1) if (block.maxTimestampMs(i) >= timestampMs) return i;
    return undefined;
  };
}

const greatestMatch: MatchBatch = (block, first, end) => {
  let best: number | undefined;
  for (let i = first; i < end; i += 1) if (best === undefined || block.maxTimestampMs(i) > block.maxTimestampMs(best)) best = i;
  return best;
};

/**
 * Searches the blocks of one offset range in order, and returns the first batch that `match` finds and `isCandidate` accepts. A block is
 * skipped if its maximum timestamp fails `isCandidate`.
 *
 * The object's index already names the batch with the maximum timestamp in each block. So a search for the maximum needs no GET for a block
 * that lies wholly within [fromOffset, endOffset). In all other cases the block is fetched.
 */
async function findInRange(
  log: StreamLog,
  objects: ObjectReader,
  range: CommittedRange,
  fromOffset: number,
  endOffset: number,
  isCandidate: (maxTimestampMs: number, baseOffset: number) => boolean,
  match: MatchBatch,
): Promise<TimedBatch | undefined> {
  const bound = Math.min(endOffset, range.endOffset);
  let offset = Math.max(fromOffset, range.baseOffset);
  while (offset < bound) {
    const located = await objects.locate(log.id, offset, undefined);
    if (located === undefined) return undefined;
    const entry = located.index.getBlock(located.blockNumber);
    if (entry.baseOffset >= bound) return undefined;
    if (isCandidate(entry.maxTimestampMs, entry.maxTimestampBaseOffset)) {
      const isWhole = entry.baseOffset >= fromOffset && entry.endOffset <= bound;
      if (isWhole && match === greatestMatch) return { baseOffset: entry.maxTimestampBaseOffset, maxTimestampMs: entry.maxTimestampMs };
      const fetched = await objects.fetchBlock(log.id, offset, 0);
      if (fetched === undefined) return undefined;
      const found = matchIn(fetched.held.block, fromOffset, bound, match);
      fetched.held.release();
      if (found !== undefined && isCandidate(found.maxTimestampMs, found.baseOffset)) return found;
    }
    offset = entry.endOffset;
  }
  return undefined;
}

function matchIn(block: DataBlock, fromOffset: number, bound: number, match: MatchBatch): TimedBatch | undefined {
  let end = block.findBatch(bound - 1);
  if (end < block.batchCount && block.lastOffset(end) < bound) end += 1;
  const found = match(block, block.findBatch(fromOffset), end);
  return found === undefined ? undefined : { baseOffset: block.baseOffset(found), maxTimestampMs: block.maxTimestampMs(found) };
}
