/** Finds the first record from an offset on that a consumer would receive. Markers, aborted records and emptied batches are skipped. */
import type { StoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { forEachBatch } from "../../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { findInBatch } from "../../partition/record-search.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../protocol/record-batch.ts";

/**
 * The result of a search for a group's first unread record in a partition. It has three kinds.
 * - "exact": the record is at `offset`, and has this timestamp. If a transaction was open at or below that offset, the record may yet be
 *   aborted. `stableEnd` is then the partition's last stable offset.
 * - "estimate": the timestamp is the highest one in the batch, or in the larger stored run of batches, that contains `offset`.
 * - "none": the search has found no unread record below `offset`.
 */
export type Unread = readonly [kind: "exact" | "estimate" | "none", offset: number, timestampMs: number, stableEnd?: number];

/** The size limits in bytes of the first read of a search for an unread record, and of each later read. */
const FIRST_READ_BYTES = 1024;
const LATER_READ_BYTES = 256 * 1024;
/** The maximum number of log reads in one search for an unread record. A longer run of aborted records takes several searches. */
const READS_MAX = 16;
/** If the timestamps in a batch span at most this time, the batch is not decompressed, and a timestamp from its header is used. */
const SHORT_SPAN_MS = 1_000;

/**
 * Searches the log for the first record from `fromOffset` on that a consumer would receive. The search stops if `mayRead` forbids the next
 * read. Rejects with a Trouble.
 */
export async function findUnread(
  log: PartitionLog,
  fromOffset: number,
  endOffset: number,
  decompress: Decompress,
  mayRead: (offset: number) => boolean,
): Promise<Unread> {
  let offset = fromOffset;
  for (let reads = 0; reads < READS_MAX && offset < endOffset && log.isServing && mayRead(offset); reads++) {
    const maxBytes = reads === 0 ? FIRST_READ_BYTES : LATER_READ_BYTES;
    const { bytes, nextOffset } = await log.stream.glance(offset, { endOffset, maxBytes, atLeastOneBatch: true });
    let found: Unread | undefined;
    forEachBatch(bytes, viewOf(bytes), (batch) => {
      if (found === undefined && isDelivered(log, batch)) found = findFirst(bytes, batch, offset, decompress);
    });
    const { lastStableOffset } = log;
    if (found !== undefined) return found[1] < lastStableOffset ? found : [found[0], found[1], found[2], lastStableOffset];
    if (nextOffset <= offset) break;
    offset = nextOffset;
  }
  return ["none", offset, -1];
}

function isDelivered(log: PartitionLog, { attributes, recordCount, producerId, baseOffset, lastOffset }: StoredBatch): boolean {
  if (recordCount === 0 || (attributes & CONTROL_BIT) !== 0) return false;
  if ((attributes & TRANSACTIONAL_BIT) === 0) return true;
  return !log.listAborted(baseOffset, lastOffset + 1).some((aborted) => aborted.producerId === producerId);
}

function findFirst(bytes: Uint8Array, batch: StoredBatch, fromOffset: number, decompress: Decompress): Unread | undefined {
  const { baseOffset, lastOffset, recordCount, baseTimestampMs, maxTimestampMs } = batch;
  const isWhole = recordCount === lastOffset - baseOffset + 1;
  if (isWhole && Math.abs(maxTimestampMs - baseTimestampMs) <= SHORT_SPAN_MS)
    return ["exact", Math.max(baseOffset, fromOffset), fromOffset <= baseOffset ? baseTimestampMs : maxTimestampMs];
  try {
    const record = findInBatch(bytes, batch, Number.NEGATIVE_INFINITY, fromOffset, decompress);
    return record && ["exact", record.offset, record.timestampMs];
  } catch {
    // The batch cannot be decompressed. That is possible, because a cluster link copies batches without validating them. It counts as an
    // unread record, because it is likely the very batch that the group is stuck at.
    return ["exact", Math.max(baseOffset, fromOffset), maxTimestampMs];
  }
}
