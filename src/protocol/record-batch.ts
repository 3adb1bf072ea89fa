/**
 * The header of a record batch, magic 2 (KIP-98, https://kafka.apache.org/documentation/#recordbatch), read and patched in place.
 *
 * | at | field                | type   |      | at | field           | type  |
 * |----|----------------------|--------|------|----|-----------------|-------|
 * | 0  | baseOffset           | int64  |      | 27 | baseTimestamp   | int64 |
 * | 8  | batchLength          | int32  |      | 35 | maxTimestamp    | int64 |
 * | 12 | partitionLeaderEpoch | int32  |      | 43 | producerId      | int64 |
 * | 16 | magic                | int8   |      | 51 | producerEpoch   | int16 |
 * | 17 | crc                  | uint32 |      | 53 | baseSequence    | int32 |
 * | 21 | attributes           | int16  |      | 57 | recordCount     | int32 |
 * | 23 | lastOffsetDelta      | int32  |      | 61 | records         |       |
 *
 * `batchLength` counts the bytes that follow it. The CRC-32C covers the bytes from position 21 to the end of the batch. So the base offset
 * and the leader epoch can be changed without computing the CRC again.
 * Attributes: bits 0-2 codec, 3 timestamp type, 4 transactional, 5 control, 6 delete horizon in baseTimestamp.
 * The accessor functions do not check bounds. Call `batchEnd` once before them, which does.
 */
import type { Crc32c } from "../base/crc32c.ts";
import { getInt16, getInt32, getInt64, setInt32 } from "./big-endian.ts";
import { DecodeError } from "./codec-error.ts";

export const BATCH_HEADER_BYTES = 61;
/** The size of the fields `baseOffset` and `batchLength`, which `batchLength` does not count. */
export const BATCH_LOG_OVERHEAD = 12;
export const BATCH_CRC_START = 21;
export const BATCH_MAGIC = 2;

export const COMPRESSION_MASK = 0x07;
export const LOG_APPEND_TIME_BIT = 0x08;
export const TRANSACTIONAL_BIT = 0x10;
export const CONTROL_BIT = 0x20;
export const DELETE_HORIZON_BIT = 0x40;

/**
 * Returns the index just after the batch that begins at `at`. Throws a DecodeError if the batch does not fit into [at, limit), is not magic
 * 2, or is shorter than its header.
 */
export function batchEnd(bytes: Uint8Array, at: number, limit = bytes.length): number {
  if (limit - at < BATCH_HEADER_BYTES) throw new DecodeError(`a batch header at ${at} is truncated at ${limit}`);
  const magic = batchMagic(bytes, at);
  if (magic !== BATCH_MAGIC) throw new DecodeError(`a batch at ${at} has magic ${magic}`);
  const size = batchSizeBytes(bytes, at);
  if (size < BATCH_HEADER_BYTES || size > limit - at) throw new DecodeError(`a batch at ${at} claims ${size} of ${limit - at} bytes`);
  return at + size;
}

/** The byte position of each header field. All readers of batches use these constants. */
export const LENGTH_AT = 8;
export const LEADER_EPOCH_AT = 12;
export const MAGIC_AT = 16;
export const CRC_AT = 17;
export const ATTRIBUTES_AT = 21;
export const LAST_OFFSET_DELTA_AT = 23;
export const BASE_TIMESTAMP_AT = 27;
export const MAX_TIMESTAMP_AT = 35;
export const PRODUCER_ID_AT = 43;
export const PRODUCER_EPOCH_AT = 51;
export const BASE_SEQUENCE_AT = 53;
export const RECORD_COUNT_AT = 57;

export function batchBaseOffset(bytes: Uint8Array, at: number): bigint {
  return getInt64(bytes, at);
}

/** Returns the size of the whole batch, including its header. */
export function batchSizeBytes(bytes: Uint8Array, at: number): number {
  return BATCH_LOG_OVERHEAD + getInt32(bytes, at + LENGTH_AT);
}

export function batchMagic(bytes: Uint8Array, at: number): number {
  return (bytes[at + MAGIC_AT]! << 24) >> 24;
}

export function batchAttributes(bytes: Uint8Array, at: number): number {
  return getInt16(bytes, at + ATTRIBUTES_AT);
}

export function batchLastOffsetDelta(bytes: Uint8Array, at: number): number {
  return getInt32(bytes, at + LAST_OFFSET_DELTA_AT);
}

/** Returns the base timestamp in milliseconds. If DELETE_HORIZON_BIT is set, it is the delete horizon. */
export function batchBaseTimestamp(bytes: Uint8Array, at: number): bigint {
  return getInt64(bytes, at + BASE_TIMESTAMP_AT);
}

/** Returns the maximum timestamp in milliseconds. If LOG_APPEND_TIME_BIT is set, it is the append time. */
export function batchMaxTimestamp(bytes: Uint8Array, at: number): bigint {
  return getInt64(bytes, at + MAX_TIMESTAMP_AT);
}

/** Returns the batch's producer id, or -1 if it has none. */
export function batchProducerId(bytes: Uint8Array, at: number): bigint {
  return getInt64(bytes, at + PRODUCER_ID_AT);
}

export function batchRecordCount(bytes: Uint8Array, at: number): number {
  return getInt32(bytes, at + RECORD_COUNT_AT);
}

export function patchCrc(bytes: Uint8Array, at: number, crc32c: Crc32c): void {
  setInt32(bytes, at + CRC_AT, crc32c(bytes, at + BATCH_CRC_START, at + batchSizeBytes(bytes, at)) | 0);
}
