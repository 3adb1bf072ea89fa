/**
 * Gaps: the offsets that a partition skips after its WAL was lost (`recovery/abandonment.ts`). Consumers may have read lost records, so their offsets are never
 * assigned again. A gap is stored as batches without records, under a leader epoch of its own. Markers of committed transactions may follow
 * under that epoch. A gap has no other trace in the bucket.
 */
import { BATCH_HEADER_BYTES } from "../protocol/record-batch.ts";
import type { CommittedRange } from "../storage/ports.ts";
import type { StoredBatch } from "./batch/batch-layout.ts";
import { MAX_EMPTY_OFFSETS, NO_TIMESTAMP } from "./batch/empty-batch.ts";
import type { LeaderEpochStart } from "./leader-epochs.ts";
import { MAX_PRODUCERS_PER_PARTITION } from "./producer-state.ts";

/** The length of a gap. It is more than a WAL can hold of one partition, and more than a partition grows during one transaction. */
export const SKIPPED_OFFSETS = 2 ** 32;

export function isGapBatch({ recordCount, producerId, baseOffset, lastOffset }: StoredBatch): boolean {
  return recordCount === 0 && producerId < 0 && lastOffset - baseOffset + 1 === MAX_EMPTY_OFFSETS;
}

/** The range holds nothing but a gap, or half of one. An upload gives it a time, like all batches without one, so its size tells too. */
export function isGapRange({ baseOffset, endOffset, maxTimestampMs, sizeBytes }: Omit<CommittedRange, "objectKey">): boolean {
  const batchCount = (endOffset - baseOffset) / MAX_EMPTY_OFFSETS;
  return Number.isInteger(batchCount) && (maxTimestampMs === NO_TIMESTAMP || sizeBytes === batchCount * BATCH_HEADER_BYTES);
}

/** The end of the newest gap that the leader epochs show, or 0. */
export function findGapEnd(epochs: readonly LeaderEpochStart[]): number {
  const isBehindGap = ({ startOffset }: LeaderEpochStart, index: number): boolean => {
    const length = startOffset - (epochs[index - 1]?.startOffset ?? startOffset);
    // A failed-over topic skips several times as far. Markers follow.
    return length >= SKIPPED_OFFSETS && length % SKIPPED_OFFSETS <= MAX_PRODUCERS_PER_PARTITION;
  };
  return epochs.findLast(isBehindGap)?.startOffset ?? 0;
}
