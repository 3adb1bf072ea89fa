/**
 * Reads and patches record batches (magic 2) in place, with offsets and times as numbers. The format itself
 * is drawn in `protocol/record-batch.ts`, which also says where each field lies. Base offset and leader epoch lie outside the CRC, which
 * covers bytes [ATTRIBUTES_AT, end).
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { getInt16, setInt16, setInt32, setInt64Number } from "../../protocol/big-endian.ts";
import {
  ATTRIBUTES_AT,
  BASE_SEQUENCE_AT,
  BASE_TIMESTAMP_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  BATCH_MAGIC,
  COMPRESSION_MASK,
  CRC_AT,
  LAST_OFFSET_DELTA_AT,
  LEADER_EPOCH_AT,
  LENGTH_AT,
  LOG_APPEND_TIME_BIT,
  MAGIC_AT,
  MAX_TIMESTAMP_AT,
  PRODUCER_EPOCH_AT,
  PRODUCER_ID_AT,
  RECORD_COUNT_AT,
} from "../../protocol/record-batch.ts";

export const CODEC_NONE = 0;
export const CODEC_ZSTD = 4;

/** The attribute bits that have a meaning. The other bits are zero in batches that a broker has written. */
const DEFINED_ATTRIBUTES = 0x7f;

const TWO_32 = 4_294_967_296;

/**
 * Reads a signed 64-bit integer as a number. The result is exact within +-2^53, and the nearest double outside that range. Check it with
 * Number.isSafeInteger.
 */
export function readInt64(view: DataView, at: number): number {
  return view.getInt32(at) * TWO_32 + view.getUint32(at + 4);
}

/** Writes `value` as a big-endian int64. It must be a safe integer. */
export function writeInt64(view: DataView, at: number, value: number): void {
  const high = Math.floor(value / TWO_32);
  view.setInt32(at, high);
  view.setUint32(at + 4, value - high * TWO_32);
}

type NewHeader = Pick<StoredBatch, "attributes" | "maxTimestampMs" | "producerId" | "producerEpoch" | "baseSequence" | "recordCount">;

/**
 * Allocates a batch that the broker itself writes, such as a transaction marker, and fills in its header. The base and max timestamp are
 * the same. Its offsets, leader epoch, records and CRC are still zero.
 */
export function newBatch(sizeBytes: number, header: NewHeader): Uint8Array {
  const bytes = new Uint8Array(sizeBytes);
  setInt32(bytes, LENGTH_AT, sizeBytes - BATCH_LOG_OVERHEAD);
  bytes[MAGIC_AT] = BATCH_MAGIC;
  setInt16(bytes, ATTRIBUTES_AT, header.attributes);
  setInt64Number(bytes, BASE_TIMESTAMP_AT, header.maxTimestampMs);
  setInt64Number(bytes, MAX_TIMESTAMP_AT, header.maxTimestampMs);
  setInt64Number(bytes, PRODUCER_ID_AT, header.producerId);
  setInt16(bytes, PRODUCER_EPOCH_AT, header.producerEpoch);
  setInt32(bytes, BASE_SEQUENCE_AT, header.baseSequence);
  setInt32(bytes, RECORD_COUNT_AT, header.recordCount);
  return bytes;
}

/** Sets the base offset and the leader epoch at the append. Both fields are outside the CRC. */
export function patchOffsetAndEpoch(batch: Uint8Array, baseOffset: number, leaderEpoch: number): void {
  setInt64Number(batch, 0, baseOffset);
  setInt32(batch, LEADER_EPOCH_AT, leaderEpoch);
}

/**
 * Sets the timestamp type and the max timestamp, and recomputes the CRC. Unused attribute bits are cleared, as in Kafka's
 * DefaultRecordBatch.setMaxTimestamp.
 */
export function patchTimestamp(batch: Uint8Array, maxTimestampMs: number, isLogAppendTime: boolean, crc32c: Crc32c): void {
  const attributes = getInt16(batch, ATTRIBUTES_AT) & DEFINED_ATTRIBUTES;
  setInt16(batch, ATTRIBUTES_AT, isLogAppendTime ? attributes | LOG_APPEND_TIME_BIT : attributes & ~LOG_APPEND_TIME_BIT);
  setInt64Number(batch, MAX_TIMESTAMP_AT, maxTimestampMs);
  setInt32(batch, CRC_AT, crc32c(batch, ATTRIBUTES_AT, batch.length));
}

export function patchProducerId(batch: Uint8Array, producerId: number, crc32c: Crc32c): void {
  setInt64Number(batch, PRODUCER_ID_AT, producerId);
  setInt32(batch, CRC_AT, crc32c(batch, ATTRIBUTES_AT, batch.length));
}

/** The header fields of a stored batch, for rebuilding state and for iterating over the batches of a response. */
export interface StoredBatch {
  readonly start: number;
  readonly end: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly leaderEpoch: number;
  readonly attributes: number;
  readonly baseTimestampMs: number;
  readonly maxTimestampMs: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
}

/** Reads the batch header at `start`. The bytes come from storage, so they are whole batches that were validated before. */
export function readStoredBatch(view: DataView, start: number): StoredBatch {
  assert(start + BATCH_HEADER_BYTES <= view.byteLength, "a stored batch is cut off");
  const baseOffset = readInt64(view, start);
  return {
    start,
    end: start + BATCH_LOG_OVERHEAD + view.getInt32(start + LENGTH_AT),
    baseOffset,
    lastOffset: baseOffset + view.getInt32(start + LAST_OFFSET_DELTA_AT),
    leaderEpoch: view.getInt32(start + LEADER_EPOCH_AT),
    attributes: view.getInt16(start + ATTRIBUTES_AT),
    baseTimestampMs: readInt64(view, start + BASE_TIMESTAMP_AT),
    maxTimestampMs: readInt64(view, start + MAX_TIMESTAMP_AT),
    producerId: readInt64(view, start + PRODUCER_ID_AT),
    producerEpoch: view.getInt16(start + PRODUCER_EPOCH_AT),
    baseSequence: view.getInt32(start + BASE_SEQUENCE_AT),
    recordCount: view.getInt32(start + RECORD_COUNT_AT),
  };
}

/** Sequence numbers run from 0 to 2^31 - 1 and begin again at 0. */
export function addToSequence(sequence: number, increment: number): number {
  const sum = sequence + increment;
  return sum > 0x7fffffff ? sum - 0x80000000 : sum;
}

/**
 * Clamps a batch's timestamp to the safe integers of JavaScript, which the storage layer needs for its index. A batch that a cluster link
 * has copied may have any int64 as its timestamp, such as a time in nanoseconds.
 */
export function toEntryTime(timestampMs: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(timestampMs, Number.MAX_SAFE_INTEGER));
}

/** Whether the producer has compressed the batch at bytes[start]. */
export function isBatchCompressed(bytes: Uint8Array, start: number): boolean {
  return ((bytes[start + ATTRIBUTES_AT + 1] ?? 0) & COMPRESSION_MASK) !== CODEC_NONE;
}
