/**
 * Validates a batch that a cluster link has fetched from its source. The source may be broken, so each error is a value. A valid batch is
 * stored unchanged. Its records are not read, except in a control batch.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import type { LinkStop } from "../../metadata/topics/copied-topics.ts";
import { getInt8, getInt32, getUint32, viewOf } from "../../protocol/big-endian.ts";
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  BATCH_MAGIC,
  COMPRESSION_MASK,
  CONTROL_BIT,
  CRC_AT,
  LENGTH_AT,
  MAGIC_AT,
} from "../../protocol/record-batch.ts";
import { CODEC_NONE, CODEC_ZSTD, readStoredBatch, type StoredBatch } from "../batch/batch-layout.ts";
import { readMarker } from "../batch/control-batch.ts";

/**
 * The highest offset that a cluster link copies. It leaves room below 2^53 for the offsets that a failover skips, and for the records that
 * are produced after the link has ended.
 */
export const MAX_COPIED_OFFSET = 2 ** 52;

export interface CopyContext {
  readonly crc32c: Crc32c;
  /**
   * The size limit of a copied batch (`SizeLimits.largestBatchBytes`). The topic's `max.message.bytes` does not apply, because the source
   * has accepted the batch.
   */
  readonly largestBatchBytes: number;
}

/** A validated batch, which lies at bytes[start, end). */
export interface CopiedBatch extends StoredBatch {
  readonly kind: "checked";
  readonly bytes: Uint8Array;
}

export interface CopyRefusal extends LinkStop {
  readonly kind: "refused";
}

export function refuseCopy(code: string, message: string, remedy: string): CopyRefusal {
  return { kind: "refused", code, message, remedy };
}

const WITHOUT_BATCH = "Delete the records up to that batch at the source, or exclude the topic from the link.";

function damaged(what: string): CopyRefusal {
  return refuseCopy("batch-damaged", `A batch of the source is damaged: ${what}.`, WITHOUT_BATCH);
}

export function refuseOffset(offset: number): CopyRefusal {
  const message = `The source has reported the offset ${offset}. Weir copies offsets from 0 to 2^52.`;
  return refuseCopy("offset-unsupported", message, "Exclude the topic from the link.");
}

/** Validates the batch at `start` of a fetch's records. Returns "incomplete" if the fetch has truncated it, or if no bytes are left. */
export function checkCopiedBatch(bytes: Uint8Array, start: number, context: CopyContext): CopiedBatch | "incomplete" | CopyRefusal {
  if (bytes.length - start <= MAGIC_AT) return "incomplete";
  const magic = getInt8(bytes, start + MAGIC_AT);
  if (magic === 0 || magic === 1) {
    return refuseCopy("batch-format-old", `The source has records in message format ${magic}. Weir stores only format 2.`, WITHOUT_BATCH);
  }
  if (magic !== BATCH_MAGIC) return damaged(`its format is ${magic}`);
  const sizeBytes = BATCH_LOG_OVERHEAD + getInt32(bytes, start + LENGTH_AT);
  if (sizeBytes < BATCH_HEADER_BYTES) return damaged(`its size is ${sizeBytes} bytes`);
  if (sizeBytes > context.largestBatchBytes) {
    const message = `A batch of the source has ${sizeBytes} bytes. This broker stores batches of up to ${context.largestBatchBytes} bytes.`;
    return refuseCopy("batch-too-large", message, "Raise ring.capacity.bytes, socket.request.max.bytes or the size of the WAL.");
  }
  const end = start + sizeBytes;
  if (end > bytes.length) return "incomplete";
  if (context.crc32c(bytes, start + ATTRIBUTES_AT, end) !== getUint32(bytes, start + CRC_AT)) return damaged("its checksum is wrong");
  const view = viewOf(bytes);
  const batch: CopiedBatch = { kind: "checked", bytes, ...readStoredBatch(view, start) };
  return findHeaderFault(batch) ?? findControlFault(batch, view) ?? batch;
}

function findHeaderFault({
  start,
  end,
  baseOffset,
  lastOffset,
  recordCount,
  attributes,
  producerId,
}: CopiedBatch): CopyRefusal | undefined {
  if (baseOffset < 0 || lastOffset > MAX_COPIED_OFFSET) return refuseOffset(baseOffset);
  const offsets = lastOffset - baseOffset + 1;
  const hasContent = end - start > BATCH_HEADER_BYTES;
  if (offsets < 1 || recordCount < 0 || recordCount > offsets || (recordCount > 0 && !hasContent)) {
    return damaged(`it has ${recordCount} records for ${offsets} offsets in ${end - start} bytes`);
  }
  if ((attributes & COMPRESSION_MASK) > CODEC_ZSTD) return damaged(`its compression type is ${attributes & COMPRESSION_MASK}`);
  if (producerId <= Number.MAX_SAFE_INTEGER) return undefined;
  return refuseCopy("producer-id-unsupported", "A batch of the source has a producer id beyond 2^53.", WITHOUT_BATCH);
}

/**
 * Rejects a control batch that is not a transaction marker. One without records is accepted, because log compaction may have emptied a
 * marker.
 */
function findControlFault(batch: CopiedBatch, view: DataView): CopyRefusal | undefined {
  const { attributes, baseOffset, lastOffset, recordCount, producerId } = batch;
  if ((attributes & CONTROL_BIT) === 0 || recordCount === 0) return undefined;
  const isPlain = (attributes & COMPRESSION_MASK) === CODEC_NONE && lastOffset === baseOffset && producerId >= 0;
  if (isPlain && readMarker(batch.bytes, view, batch) !== undefined) return undefined;
  return refuseCopy("control-batch-unknown", "The source has a control batch that is no transaction marker.", WITHOUT_BATCH);
}
