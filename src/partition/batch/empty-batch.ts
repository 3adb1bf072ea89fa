/**
 * Builds record batches without records, which stand for offsets that no record has. Such batches are stored in the log, but are left out
 * of Fetch responses (`api/fetch/fetch-gaps.ts`).
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES, LAST_OFFSET_DELTA_AT, patchCrc } from "../../protocol/record-batch.ts";
import { newBatch, patchOffsetAndEpoch, type StoredBatch } from "./batch-layout.ts";

/** The most offsets that one batch can cover: its last offset delta is an int32. */
export const MAX_EMPTY_OFFSETS = 2 ** 31;
/** The timestamp of an empty batch. No search by timestamp finds it. */
export const NO_TIMESTAMP = -1;

/**
 * A cluster link stores an empty batch in place of records that its source deleted before they were copied. This base sequence marks such a
 * batch. The field is free for that, because nothing else reads the sequence of a batch without a producer id.
 */
const LOSS_SEQUENCE = -2;

export interface EmptyBatch {
  readonly baseOffset: number;
  /** The number of offsets that the batch covers, from 1 to MAX_EMPTY_OFFSETS. */
  readonly offsets: number;
  readonly leaderEpoch: number;
  /**
   * True if the batch stands for lost records: a cluster link's source deleted them before they were copied. The loss reaches from the
   * previous batch to the end of this one.
   */
  readonly isLoss?: boolean;
}

export function makeEmptyBatch({ baseOffset, offsets, leaderEpoch, isLoss }: EmptyBatch, crc32c: Crc32c): Uint8Array {
  const producer = { producerId: -1, producerEpoch: -1, baseSequence: isLoss === true ? LOSS_SEQUENCE : -1 };
  const bytes = newBatch(BATCH_HEADER_BYTES, { ...producer, attributes: 0, maxTimestampMs: NO_TIMESTAMP, recordCount: 0 });
  patchOffsetAndEpoch(bytes, baseOffset, leaderEpoch);
  viewOf(bytes).setInt32(LAST_OFFSET_DELTA_AT, offsets - 1);
  patchCrc(bytes, 0, crc32c);
  return bytes;
}

export function isLossBatch({ recordCount, producerId, baseSequence }: StoredBatch): boolean {
  return recordCount === 0 && producerId === -1 && baseSequence === LOSS_SEQUENCE;
}
