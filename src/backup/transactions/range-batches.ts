/** Reads record batches for a backup straight from their segment objects, with two requests for each object. */

import { Trouble } from "../../base/trouble.ts";
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { RangeEntry, SegmentObject } from "../../metadata/range-run.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { openBlock } from "../../storage/segment/open-block.ts";
import { isUnreadable } from "../../storage/segment/read-index.ts";
import type { RepackedBatch } from "../../storage/segment/repack-block.ts";
import { SEGMENT_TAIL_BYTES } from "../../storage/segment/segment-format.ts";
import { SegmentIndex } from "../../storage/segment/segment-index.ts";
import type { StreamId } from "../../storage/types.ts";
import type { BackupWorld } from "../backup-world.ts";

export interface WantedRange extends StreamId, TopicPartition {
  readonly range: Pick<RangeEntry, "baseOffset" | "endOffset">;
  /** Blocks whose batches are all older than this time are not read. */
  readonly sinceMs: number;
}

export interface PartitionRange extends WantedRange {
  readonly range: RangeEntry;
}

/** The error code for an object that brokers have deleted since the backup read the cluster metadata. */
export const OBJECT_GONE = "backup-object-gone";
const READ_ATTEMPTS = 3;

/** Groups the offset ranges by their segment object, in the order in which the objects entered the metadata. */
export function groupByObject(ranges: readonly PartitionRange[]): readonly (readonly [SegmentObject, readonly PartitionRange[]])[] {
  const groups = [...Map.groupBy(ranges, ({ range }) => range.object.number)].sort(([left], [right]) => left - right);
  return groups.map(([, group]) => [group[0]!.range.object, group]);
}

/**
 * Reads the batches of some offset ranges from one segment object, and yields them one block at a time. All `ranges` must lie in `object`.
 * Bytes that were damaged in transit are read again. Rejects with the error `OBJECT_GONE` or "segment-damaged", or with an object store
 * error.
 */
export async function* readBatches(
  store: ObjectStore,
  object: SegmentObject,
  ranges: readonly WantedRange[],
  world: BackupWorld,
): AsyncGenerator<readonly [WantedRange, readonly RepackedBatch[]]> {
  for (let attempt = 1, yieldedCount = 0; ; attempt++) {
    try {
      for await (const block of readBlocks(store, object, ranges, yieldedCount, world)) {
        yieldedCount += 1;
        yield block;
      }
      return;
    } catch (error) {
      if (!isUnreadable(error) || attempt === READ_ATTEMPTS) throw error;
    }
  }
}

async function* readBlocks(
  store: ObjectStore,
  { key, sizeBytes }: SegmentObject,
  ranges: readonly WantedRange[],
  skippedCount: number,
  { crc32c, jobs }: BackupWorld,
): AsyncGenerator<readonly [WantedRange, readonly RepackedBatch[]]> {
  const tail = await store.getTail(key, SEGMENT_TAIL_BYTES, { objectBytes: sizeBytes });
  if (tail === undefined) throw objectGone(key);
  const index = SegmentIndex.open(key, tail.bytes, tail.sizeBytes, crc32c);
  const blocks = ranges.flatMap((wanted) => {
    const { firstBlock = 0, blockCount = 0 } = index.findStream(wanted) ?? {};
    const { range, sinceMs } = wanted;
    return Array.from({ length: blockCount }, (_, at) => ({ wanted, entry: index.getBlock(firstBlock + at) })).filter(
      ({ entry }) => entry.baseOffset < range.endOffset && entry.endOffset > range.baseOffset && entry.maxTimestampMs >= sinceMs,
    );
  });
  if (blocks.length === 0) return;
  const start = Math.min(...blocks.map(({ entry }) => entry.position));
  const end = Math.max(...blocks.map(({ entry }) => entry.position + entry.storedBytes));
  const tailStart = tail.sizeBytes - tail.bytes.length;
  const bytes = start >= tailStart ? tail.bytes.subarray(start - tailStart) : await store.get(key, { start, end });
  if (bytes === undefined) throw objectGone(key);
  for (const { wanted, entry } of blocks.slice(skippedCount)) {
    const stored = bytes.subarray(entry.position - start, entry.position - start + entry.storedBytes);
    const block = await openBlock(wanted, { objectKey: key, entry, stored }, jobs);
    const batches = Array.from({ length: block.batchCount }, (_, at) => ({
      bytes: block.bytes.subarray(block.batchStart(at), block.batchStart(at + 1)),
      baseOffset: block.baseOffset(at),
      lastOffset: block.lastOffset(at),
      maxTimestampMs: block.maxTimestampMs(at),
    }));
    yield [
      wanted,
      batches.filter(({ baseOffset, lastOffset }) => baseOffset < wanted.range.endOffset && lastOffset >= wanted.range.baseOffset),
    ];
  }
}

export function objectGone(key: string): Trouble {
  return new Trouble({ code: OBJECT_GONE, message: `${key} was deleted while it was read`, retryable: true });
}
