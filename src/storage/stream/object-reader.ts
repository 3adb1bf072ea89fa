/**
 * Finds a partition's uploaded batches in the bucket. It looks up the object in the metadata, and then the block in the object's index.
 * After a 404 it asks the metadata again, because merging or log compaction may have moved the records. If the metadata still names the
 * missing object, the read fails with an error. It never returns an empty result for that.
 */
import { countBlockBytes, type HeldBlock } from "../cache/held-block.ts";
import type { SegmentCache } from "../cache/segment-cache.ts";
import { PART_MAX_BYTES } from "../cache/shared-spans.ts";
import type { CommittedRange } from "../ports.ts";
import { segmentDamaged, segmentMissing } from "../segment/segment-format.ts";
import type { SegmentIndex, StreamEntry } from "../segment/segment-index.ts";
import { type Readiness, type ReadLimits, type StreamId, streamKey } from "../types.ts";
import { tryReadUploadProof } from "../upload/object-keys.ts";
import { findCachedRange, prefetchPages, type RangeSource, resolveRange } from "./paged-ranges.ts";
import type { Cursor } from "./read-ahead.ts";

/** The batches [firstBatch, endBatch) of a block, with a reference that keeps the block in memory. */
export interface BlockPiece extends FoundBlock {
  readonly firstBatch: number;
  readonly endBatch: number;
}

/** A decompressed block of records in memory. The caller must release its reference, `held`. */
export interface FoundBlock {
  readonly held: HeldBlock;
  readonly range: CommittedRange;
  readonly blockNumber: number;
}

/** The batches that a read has selected. The caller must release the blocks in `pieces`. */
export interface Selection {
  readonly pieces: readonly BlockPiece[];
  readonly sizeBytes: number;
  /**
   * The base offset of the first selected batch. If no batch was selected or skipped, it and `nextOffset` both equal the offset that the
   * read asked for.
   */
  readonly firstOffset: number;
  readonly nextOffset: number;
}

export interface SelectLimits extends ReadLimits {
  /** The GET request for the first block may also fetch the following blocks, up to this many uncompressed bytes. */
  readonly windowBytes: number;
}

export interface Located {
  readonly range: CommittedRange;
  readonly index: SegmentIndex;
  readonly entry: StreamEntry;
  readonly blockNumber: number;
}

/** The most attempts to find the object of an offset. A merge can replace the object between the lookup and the read. */
const RESOLVE_ATTEMPTS = 4;
/** The most objects whose indexes are prefetched at once for one consumer. */
const INDEXES_AHEAD = 64;
/**
 * A read-ahead window ends where the indexes of its objects take this share of their cache. Their spans take about three times as much of
 * theirs, so the neighbouring partitions still find both. With 1,000 slow partitions and 2 GiB of memory, a window has 17 uploads.
 */
const INDEX_SHARE = 1 / 12;
const MIN_OBJECTS_AHEAD = 4;

export class ObjectReader {
  readonly ranges: RangeSource;
  readonly cache: SegmentCache;

  constructor(ranges: RangeSource, cache: SegmentCache) {
    this.ranges = ranges;
    this.cache = cache;
  }

  /**
   * Returns a reader that shares this reader's cache, but knows only the given offset ranges of one partition. The ranges must point
   * directly to segment objects, and not to pages.
   */
  within(ranges: readonly CommittedRange[]): ObjectReader {
    const findRange = (_: StreamId, offset: number) => ranges.find(({ endOffset }) => offset < endOffset);
    return new ObjectReader(
      { findRange, getRanges: () => ranges, readPage: async () => undefined, getCachedPage: () => undefined },
      this.cache,
    );
  }

  /**
   * Selects batches, starting with the one that contains `fromOffset`, or else with the first one above it. The first block is fetched if
   * necessary. Later blocks are included only if they are cached.
   */
  async select(id: StreamId, fromOffset: number, limits: SelectLimits): Promise<Selection> {
    const pieces: BlockPiece[] = [];
    try {
      return await this.#selectInto(pieces, id, fromOffset, limits);
    } catch (error) {
      releasePieces(pieces);
      throw error;
    }
  }

  async #selectInto(pieces: BlockPiece[], id: StreamId, fromOffset: number, limits: SelectLimits): Promise<Selection> {
    let sizeBytes = 0;
    let firstOffset = fromOffset;
    let nextOffset = fromOffset;
    while (nextOffset < limits.endOffset) {
      const found = pieces.length === 0 ? await this.fetchBlock(id, nextOffset, limits.windowBytes) : this.#takeBlock(id, nextOffset);
      if (found === undefined) break;
      const { held, range } = found;
      const { block } = held;
      const startBatch = block.findBatch(Math.max(nextOffset, range.baseOffset));
      const addPiece = (firstBatch: number, endBatch: number): void => {
        if (endBatch > firstBatch) pieces.push({ ...found, held: held.retain(), firstBatch, endBatch });
      };
      let firstBatch = startBatch;
      let batch = startBatch;
      for (; batch < block.batchCount; batch += 1) {
        const length = block.batchStart(batch + 1) - block.batchStart(batch);
        const isForced = limits.atLeastOneBatch && sizeBytes === 0;
        if (block.lastOffset(batch) >= limits.endOffset || block.baseOffset(batch) >= range.endOffset) break;
        if (length === limits.emptyBatchBytes) {
          addPiece(firstBatch, batch);
          firstBatch = batch + 1;
        } else {
          if (sizeBytes + length > limits.maxBytes && !isForced) break;
          if (sizeBytes === 0) firstOffset = block.baseOffset(batch);
          sizeBytes += length;
        }
        nextOffset = block.lastOffset(batch) + 1;
      }
      addPiece(firstBatch, batch);
      const isStopped = batch === startBatch || (batch < block.batchCount && block.baseOffset(batch) < range.endOffset);
      held.release();
      if (isStopped) break;
    }
    return { pieces, sizeBytes, firstOffset, nextOffset };
  }

  /**
   * Fetches the block that contains `offset`, or else the first block above it. Returns undefined if the metadata has no range at or above
   * `offset`.
   */
  async fetchBlock(id: StreamId, offset: number, windowBytes: number): Promise<FoundBlock | undefined> {
    let missingKey: string | undefined;
    for (let attempt = 0; attempt < RESOLVE_ATTEMPTS; attempt += 1) {
      const located = await this.locate(id, offset, missingKey);
      if (located === undefined) return undefined;
      const through = lastWithin(located, windowBytes);
      const held = await this.cache.getBlock(located.index, id, located.blockNumber, through);
      if (held !== undefined) return { held, range: located.range, blockNumber: located.blockNumber };
      missingKey = located.range.objectKey;
      this.cache.forget(missingKey);
    }
    throw segmentMissing(missingKey ?? "", `${streamKey(id)} at offset ${offset}`);
  }

  async locate(id: StreamId, offset: number, missingKey: string | undefined): Promise<Located | undefined> {
    let missing = missingKey;
    for (let attempt = 0; attempt < RESOLVE_ATTEMPTS; attempt += 1) {
      let range = findCachedRange(this.ranges, id, offset);
      if (range?.page !== undefined) range = await resolveRange(this.ranges, id, offset);
      if (range === undefined) return undefined;
      if (range.objectKey === missing) throw segmentMissing(range.objectKey, `${streamKey(id)} at offset ${offset}`);
      const index = await this.cache.getIndex(range.objectKey, range.storedAs ?? id, range.objectBytes);
      if (index === undefined) {
        missing = range.objectKey;
        continue;
      }
      return locateIn(index, range, id, offset);
    }
    throw segmentMissing(missing ?? "", `${streamKey(id)} at offset ${offset}`);
  }

  /** Returns `offset` if it is a boundary between uploaded batches, or else the last boundary below it. It reads at most one block. */
  async findBorder(id: StreamId, offset: number): Promise<number> {
    const range = findCachedRange(this.ranges, id, offset);
    if (range === undefined || range.baseOffset >= offset) return offset;
    const found = await this.fetchBlock(id, offset, 0);
    if (found === undefined) return offset;
    const { block } = found.held;
    const batch = block.findBatch(offset);
    const before = batch === 0 ? undefined : block.lastOffset(batch - 1) + 1;
    const start = batch === block.batchCount ? offset : block.baseOffset(batch);
    found.held.release();
    if (start === offset) return offset;
    if (before !== undefined) return before;
    // The batch that contains `offset` is the first of its block. So the boundary is the end of the previous block, or the start of the
    // offset range.
    return Math.max(found.range.baseOffset, await this.#findEndBefore(id, found));
  }

  async #findEndBefore(id: StreamId, { range, blockNumber }: FoundBlock): Promise<number> {
    const index = await this.cache.getIndex(range.objectKey, range.storedAs ?? id, range.objectBytes);
    const first = index?.findStream(range.storedAs ?? id)?.firstBlock;
    return index === undefined || first === undefined || first === blockNumber ? 0 : index.getBlock(blockNumber - 1).endOffset;
  }

  /** Tells the cache which blocks a sequential consumer has read to their last batch. They no longer need to be kept for that consumer. */
  notePassed(selection: Selection): void {
    for (const { held, range, blockNumber, endBatch } of selection.pieces) {
      const { block } = held;
      const isLast = endBatch === block.batchCount || block.baseOffset(endBatch) >= range.endOffset;
      if (isLast) this.cache.notePassed(range.objectKey, blockNumber);
    }
  }

  /** Returns whether the block that contains `offset` is cached or being fetched. */
  getReadiness(id: StreamId, offset: number): Readiness {
    const range = findCachedRange(this.ranges, id, offset);
    const index = range && this.cache.peekIndex(range.objectKey);
    const blockNumber = range && index && findBlock(index, range, id, offset)?.blockNumber;
    return range === undefined || blockNumber === undefined ? "absent" : this.cache.getReadiness(range.objectKey, blockNumber);
  }

  /** See `Stream.findUploadSlot`. */
  findUploadSlot(id: StreamId, offset: number): number | undefined {
    const range = findCachedRange(this.ranges, id, offset);
    return range === undefined || range.sizeBytes > PART_MAX_BYTES ? undefined : tryReadUploadProof(range.objectKey)?.slot;
  }

  #takeBlock(id: StreamId, offset: number): FoundBlock | undefined {
    const range = findCachedRange(this.ranges, id, offset);
    const index = range === undefined ? undefined : this.cache.peekIndex(range.objectKey);
    if (range === undefined || index === undefined) return undefined;
    const { blockNumber } = locateIn(index, range, id, offset);
    const held = this.cache.takeBlock(range.objectKey, blockNumber);
    return held === undefined ? undefined : { held, range, blockNumber };
  }

  /**
   * Prefetches blocks from the bucket in the background, until a consumer's read-ahead window (`cursor`) is full. The consumer may continue
   * to read meanwhile. Prefetching stops early when other reads need the memory or the connections, or at the first error. The error is not
   * reported here: the reader that needs the failed block requests it again.
   */
  topUp(id: StreamId, cursor: Cursor, endOffset: number): void {
    if (cursor.needsTopUp) this.#fillWindow(id, cursor, endOffset).catch(() => cursor.noteFailure());
  }

  async #fillWindow(id: StreamId, cursor: Cursor, endOffset: number): Promise<void> {
    const mayGoOn = (): boolean =>
      cursor.aheadOffset < endOffset && cursor.missingBytes > 0 && this.#countObjectsLeft(cursor) > 0 && this.cache.canReadAhead;
    cursor.isFetching = true;
    try {
      while (mayGoOn()) {
        const offset = cursor.aheadOffset;
        this.#askForIndexes(id, offset, endOffset, cursor);
        const located = await this.locate(id, offset, undefined);
        if (located === undefined) return;
        cursor.indexBytes = located.index.sizeBytes;
        if (offset !== cursor.aheadOffset || !mayGoOn()) continue;
        const { index, range, blockNumber } = located;
        const end = this.cache.prefetchBlocks(index, id, blockNumber, lastWithin(located, cursor.missingBytes));
        for (let number = blockNumber; number < end; number += 1) {
          const entry = index.getBlock(number);
          cursor.noteAsked(
            Math.min(entry.endOffset, range.endOffset, endOffset),
            countBlockBytes(entry),
            entry.endOffset >= range.endOffset,
          );
        }
      }
    } finally {
      cursor.isFetching = false;
    }
  }

  #countObjectsLeft({ indexBytes, aheadRangeCount }: Cursor): number {
    return Math.max(Math.floor((INDEX_SHARE * this.cache.indexCapacityBytes) / indexBytes), MIN_OBJECTS_AHEAD) - aheadRangeCount;
  }

  /**
   * Prefetches the indexes of the objects that fill a consumer's window, after the offset range that contains `fromOffset`. A
   * partition with few records has a small range in each of many objects. If their indexes were fetched one by one, each would cost a round
   * trip.
   */
  #askForIndexes(id: StreamId, fromOffset: number, endOffset: number, cursor: Cursor): void {
    let offset = findCachedRange(this.ranges, id, fromOffset)?.endOffset ?? endOffset;
    let left = cursor.missingBytes;
    const maxCount = Math.min(INDEXES_AHEAD, this.#countObjectsLeft(cursor) - 1);
    for (let count = 0; count < maxCount && left > 0 && offset < endOffset && this.cache.canReadAhead; count += 1) {
      const range = findCachedRange(this.ranges, id, offset);
      if (range === undefined) return;
      if (range.page !== undefined) {
        prefetchPages(this.ranges, id, offset);
        return;
      }
      this.cache.getIndex(range.objectKey, range.storedAs ?? id, range.objectBytes).catch(() => undefined);
      offset = range.endOffset;
      left -= range.sizeBytes;
    }
  }
}

export function releasePieces(pieces: readonly BlockPiece[]): void {
  for (const { held } of pieces) held.release();
}

function locateIn(index: SegmentIndex, range: CommittedRange, id: StreamId, offset: number): Located {
  const located = findBlock(index, range, id, offset);
  if (located !== undefined) return located;
  const at = Math.max(offset, range.baseOffset);
  throw segmentDamaged(range.objectKey, "index", `it lacks ${streamKey(id)} at offset ${at}, which the metadata log says it holds`);
}

function findBlock(index: SegmentIndex, range: CommittedRange, id: StreamId, offset: number): Located | undefined {
  const entry = index.findStream(range.storedAs ?? id);
  const blockNumber = entry && index.findBlock(entry, Math.max(offset, range.baseOffset));
  if (entry === undefined || blockNumber === undefined || index.getBlock(blockNumber).baseOffset >= range.endOffset) return undefined;
  return { range, index, entry, blockNumber };
}

function lastWithin(located: Located, windowBytes: number): number {
  const end = located.entry.firstBlock + located.entry.blockCount;
  let through = located.blockNumber;
  let bytes = 0;
  while (through + 1 < end) {
    const next = located.index.getBlock(through + 1);
    bytes += countBlockBytes(next);
    if (bytes > windowBytes || next.baseOffset >= located.range.endOffset) break;
    through += 1;
  }
  return through;
}
