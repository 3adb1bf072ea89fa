/**
 * Recompresses a batch with the codec of its topic's `compression.type`, like Kafka's LogValidator.buildRecordsAndAssignOffsets. The
 * uncompressed bytes of the records do not change. Of the attributes, only the codec and the transactional bit are set here. `finish` in
 * `batch-validation.ts` then sets the timestamp type and the CRC.
 *
 * Transaction markers are never recompressed, as in Kafka.
 */
import { freeIfLarge } from "../../base/buffer-pool.ts";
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

/**
 * Returns a copy of the batch whose records are compressed with `codec`, or only its size if that is above `maxBytes`. The copy still has
 * the original's CRC, which the caller must recompute. `bytes` must have passed validation.
 */
export function recompressBatch(
  bytes: Uint8Array,
  codec: number,
  level: number | undefined,
  maxBytes: number,
  compress: Compress,
  decompress: Decompress,
): Uint8Array | number {
  const attributes = getInt16(bytes, ATTRIBUTES_AT);
  const source = attributes & COMPRESSION_MASK;
  const content =
    source === CODEC_NONE
      ? bytes.subarray(BATCH_HEADER_BYTES)
      : decompress(source, bytes, BATCH_HEADER_BYTES, bytes.length, MAX_DECOMPRESSED_BATCH_BYTES);
  const stored = replacePayload(bytes, codec === CODEC_NONE ? content : compress(codec, content, level), maxBytes);
  if (source !== CODEC_NONE) freeIfLarge(content);
  if (typeof stored !== "number") setInt16(stored, ATTRIBUTES_AT, (attributes & TRANSACTIONAL_BIT) | codec);
  return stored;
}

/**
 * Returns a copy of the batch with `packed` after its header, or only its size if that is above `maxBytes`. It frees `packed`. The caller
 * must recompute the CRC.
 */
export function replacePayload(bytes: Uint8Array, packed: Uint8Array, maxBytes: number): Uint8Array | number {
  const sizeBytes = BATCH_HEADER_BYTES + packed.length;
  const stored = sizeBytes > maxBytes ? undefined : new Uint8Array(sizeBytes);
  if (stored !== undefined) {
    stored.set(bytes.subarray(0, BATCH_HEADER_BYTES));
    stored.set(packed, BATCH_HEADER_BYTES);
    setInt32(stored, LENGTH_AT, sizeBytes - BATCH_LOG_OVERHEAD);
  }
  freeIfLarge(packed);
  return stored ?? sizeBytes;
}
