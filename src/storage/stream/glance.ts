/**
 * Reads a partition's records for monitoring, such as the lag of consumer groups, without disturbing consumers. It starts no read-ahead,
 * and the blocks that it fetches are among the first to leave the cache.
 */
import type { Glance, ReadLimits, TimeEstimate } from "../types.ts";
import { type CatchUpReader, copySelection, selectTail } from "./catch-up-reader.ts";
import { type ObjectReader, releasePieces } from "./object-reader.ts";
import { findCachedRange } from "./paged-ranges.ts";
import type { StreamLog } from "./stream-log.ts";

/** The most batches that one monitoring read takes from the WAL. On the WAL device, each batch may cost a separate read. */
const TAIL_BATCHES = 64;
/**
 * A monitoring read, such as one for consumer lag, copies up to this many bytes from segment objects, even if fewer were requested. So it
 * seldom reads the same block twice, which would make the cache keep that block for longer.
 */
const BLOCK_COPY_BYTES = 256 * 1024;

/** Returns a copy of a partition's batches from `fromOffset` on, for monitoring (`Stream.glance`). */
export async function glance(reader: CatchUpReader, log: StreamLog, fromOffset: number, limits: ReadLimits): Promise<Glance> {
  const sequence = log.index.find(fromOffset);
  if (!reader.needsObjects(log, fromOffset) && log.index.holds(sequence)) {
    const { endSequence, sizeBytes, nextOffset } = selectTail(log, sequence, fromOffset, limits, TAIL_BATCHES);
    const bytes = new Uint8Array(sizeBytes);
    if (await reader.copyTail(log, sequence, endSequence, bytes)) return { bytes, nextOffset };
  }
  const { objects } = reader;
  const isWanted = objects.getReadiness(log.id, fromOffset) !== "absent";
  const endOffset = Math.min(limits.endOffset, log.committedEndOffset);
  const maxBytes = Math.max(limits.maxBytes, BLOCK_COPY_BYTES);
  const selection = await objects.select(log.id, fromOffset, { ...limits, endOffset, maxBytes, windowBytes: 0 });
  const bytes = new Uint8Array(selection.sizeBytes);
  copySelection(selection, bytes);
  const [first] = selection.pieces;
  if (first !== undefined && !isWanted) objects.cache.notePassed(first.range.objectKey, first.blockNumber);
  releasePieces(selection.pieces);
  return { bytes, nextOffset: selection.nextOffset };
}

/** Estimates the timestamp of the record at `offset` from what is already in memory, without any I/O (`Stream.estimateTime`). */
export function estimateTime({ ranges, cache }: ObjectReader, log: StreamLog, offset: number): TimeEstimate | undefined {
  if (offset >= log.tailStartOffset) {
    const { index } = log;
    const sequence = index.find(offset);
    return index.holds(sequence) ? { maxTimestampMs: index.maxTimestampMs(sequence), batchBytes: index.lengthBytes(sequence) } : undefined;
  }
  const range = findCachedRange(ranges, log.id, offset);
  if (range === undefined) return undefined;
  const from = Math.max(offset, range.baseOffset);
  const block = cache.peekIndex(range.objectKey)?.listBlocks(range.storedAs ?? log.id, from, from + 1)?.[0];
  return block ?? range;
}
