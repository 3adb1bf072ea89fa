/**
 * The Iceberg worker process reads Parquet files through its parent, the broker. The footers of several files are requested together,
 * because each request waits for the object store.
 */
import type { JobFile } from "../jobs/table-job.ts";
import type { ReadableFile } from "../parquet/parquet-files.ts";
import { type FileRange, MAX_RANGES, MAX_RANGES_BYTES, TAIL_BYTES } from "./messages.ts";
import type { ParentChannel } from "./parent-channel.ts";

/** The size of the parallel requests into which a long read is split. */
const PART_BYTES = MAX_RANGES_BYTES / 4;

/**
 * Opens the job's Parquet files with these indexes. The ends of up to `MAX_RANGES` files, which hold their footers, are fetched from the
 * parent in one request.
 */
export function* openFiles(
  channel: ParentChannel,
  files: readonly JobFile[],
  indexes: readonly number[],
): Generator<[number, ReadableFile]> {
  for (let first = 0; first < indexes.length; first += MAX_RANGES) {
    const ranges = indexes.slice(first, first + MAX_RANGES).map((index): FileRange => {
      const { sizeBytes } = files[index]!;
      return [index, Math.max(0, sizeBytes - TAIL_BYTES), sizeBytes];
    });
    const tails = channel.readRanges(ranges);
    for (const [at, [index, tailStart]] of ranges.entries()) {
      const read = (start: number, end: number): Uint8Array =>
        start >= tailStart ? tails[at]!.subarray(start - tailStart, end - tailStart) : readRange(channel, index, start, end);
      yield [index, { ...files[index]!, read }];
    }
  }
}

function readRange(channel: ParentChannel, index: number, start: number, end: number): Uint8Array {
  const bytes = Buffer.allocUnsafeSlow(end - start);
  for (let at = start; at < end;) {
    const parts: FileRange[] = [];
    const groupEnd = Math.min(end, at + MAX_RANGES_BYTES);
    for (let from = at; from < groupEnd; from += PART_BYTES) parts.push([index, from, Math.min(groupEnd, from + PART_BYTES)]);
    for (const part of channel.readRanges(parts)) at += part.copy(bytes, at - start);
  }
  return bytes;
}
