/**
 * Stores a batch in the codec that its topic's `compression.type` names (LogValidator.buildRecordsAndAssignOffsets). The records keep their
 * bytes. Of the attributes, only the codec and the transactional bit are set here, and `finish` in batch-validation sets the time type and
 * the CRC.
 *
 * Transaction markers are never recompressed, as in Kafka.
 */
import { getInt16, setInt16, setInt32 } from "../../protocol/big-endian.ts";
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  COMPRESSION_MASK,
  LENGTH_AT,
  TRANSACTIONAL_BIT,
} from "../../protocol/record-batch.ts";
import { CODEC_NONE } from "./batch-layout.ts";
import { type Compress, type Decompress, MAX_DECOMPRESSED_BATCH_BYTES } from "./record-content.ts";

/** Returns a new batch, which still has the CRC of the old one. `bytes` must have passed validation. */
export function recompressBatch(
  bytes: Uint8Array,
  codec: number,
  level: number | undefined,
  compress: Compress,
  decompress: Decompress,
): Uint8Array {
  const attributes = getInt16(bytes, ATTRIBUTES_AT);
  const source = attributes & COMPRESSION_MASK;
  const content =
    source === CODEC_NONE
      ? bytes.subarray(BATCH_HEADER_BYTES)
      : decompress(source, bytes, BATCH_HEADER_BYTES, bytes.length, MAX_DECOMPRESSED_BATCH_BYTES);
  const packed = codec === CODEC_NONE ? content : compress(codec, content, level);
  const stored = new Uint8Array(BATCH_HEADER_BYTES + packed.length);
  stored.set(bytes.subarray(0, BATCH_HEADER_BYTES));
  stored.set(packed, BATCH_HEADER_BYTES);
  setInt32(stored, LENGTH_AT, stored.length - BATCH_LOG_OVERHEAD);
  setInt16(stored, ATTRIBUTES_AT, (attributes & TRANSACTIONAL_BIT) | codec);
  return stored;
}
