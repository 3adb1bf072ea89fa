/**
 * Record batches without records, which cover offsets that no record has. Fetches leave stored ones out (`api/fetch/fetch-gaps.ts`).
 */
import type { Crc32c } from "../../base/crc32c.ts";
import {
  ATTRIBUTES_AT,
  BASE_SEQUENCE_AT,
  BASE_TIMESTAMP_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  BATCH_MAGIC,
  CRC_AT,
  LAST_OFFSET_DELTA_AT,
  LENGTH_AT,
  MAGIC_AT,
  MAX_TIMESTAMP_AT,
  PRODUCER_EPOCH_AT,
  PRODUCER_ID_AT,
} from "../../protocol/record-batch.ts";
import { patchOffsetAndEpoch, type StoredBatch, viewOf, writeInt64 } from "./batch-layout.ts";

/** The most offsets that one batch can cover: its last offset delta is an int32. */
export const MAX_EMPTY_OFFSETS = 2 ** 31;
/** No search by time finds it. */
export const NO_TIMESTAMP = -1;

/** The base sequence of an empty batch with `isLoss`. Nothing else reads the sequence of a batch without a producer. */
const LOSS_SEQUENCE = -2;

export interface EmptyBatch {
  readonly baseOffset: number;
  /** 1 to MAX_EMPTY_OFFSETS. */
  readonly offsets: number;
  readonly leaderEpoch: number;
  /** The source of a link has deleted the records between the batch before and this one's end before they were copied. */
  readonly isLoss?: boolean;
}

export function makeEmptyBatch({ baseOffset, offsets, leaderEpoch, isLoss }: EmptyBatch, crc32c: Crc32c): Uint8Array {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES);
  const view = viewOf(bytes);
  patchOffsetAndEpoch(bytes, baseOffset, leaderEpoch);
  view.setInt32(LENGTH_AT, BATCH_HEADER_BYTES - BATCH_LOG_OVERHEAD);
  view.setInt8(MAGIC_AT, BATCH_MAGIC);
  view.setInt32(LAST_OFFSET_DELTA_AT, offsets - 1);
  writeInt64(view, BASE_TIMESTAMP_AT, NO_TIMESTAMP);
  writeInt64(view, MAX_TIMESTAMP_AT, NO_TIMESTAMP);
  writeInt64(view, PRODUCER_ID_AT, -1);
  view.setInt16(PRODUCER_EPOCH_AT, -1);
  view.setInt32(BASE_SEQUENCE_AT, isLoss === true ? LOSS_SEQUENCE : -1);
  view.setUint32(CRC_AT, crc32c(bytes, ATTRIBUTES_AT, BATCH_HEADER_BYTES));
  return bytes;
}

export function isLossBatch({ recordCount, producerId, baseSequence }: StoredBatch): boolean {
  return recordCount === 0 && producerId === -1 && baseSequence === LOSS_SEQUENCE;
}
