/**
 * Removes the deleted records from the batch that contains the log start offset. As in log compaction, the batch keeps its offsets,
 * producer id and sequence numbers, so that clients read it in the same way.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { CODEC_NONE, readStoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Compress, Decompress } from "../../partition/batch/record-content.ts";
import { getWalkPosition, nextRecord, startWalk } from "../../partition/batch/record-walk.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import {
  ATTRIBUTES_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  COMPRESSION_MASK,
  CRC_AT,
  LENGTH_AT,
  RECORD_COUNT_AT,
} from "../../protocol/record-batch.ts";
import { emptyBatch, openRecords } from "../compaction/batch-compaction.ts";

export interface BatchTrimmingOptions {
  readonly compress: Compress;
  readonly decompress: Decompress;
  readonly crc32c: Crc32c;
}

/**
 * Returns a copy of the batch without its records below `offset`. A batch whose records cannot be parsed is returned unchanged, because it
 * holds live records too.
 */
export function trimBatch(old: Uint8Array, offset: number, { compress, decompress, crc32c }: BatchTrimmingOptions): Uint8Array {
  const { attributes, baseOffset, recordCount } = readStoredBatch(viewOf(old), 0);
  if (recordCount === 0) return old;
  const records = tryOpenRecords(old, attributes, decompress);
  if (records === undefined) return old;
  let removedCount = 0;
  let start = 0;
  startWalk(0);
  for (; removedCount < recordCount; removedCount += 1) {
    const record = nextRecord(records, records.length);
    if (record === undefined) return old;
    if (baseOffset + record.offsetDelta >= offset) break;
    start = getWalkPosition();
  }
  if (removedCount === 0) return old;
  if (removedCount === recordCount) return emptyBatch(old, crc32c);
  const codec = attributes & COMPRESSION_MASK;
  const kept = codec === CODEC_NONE ? records.subarray(start) : compress(codec, records.subarray(start), undefined);
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + kept.length);
  bytes.set(old.subarray(0, BATCH_HEADER_BYTES));
  bytes.set(kept, BATCH_HEADER_BYTES);
  const view = viewOf(bytes);
  view.setInt32(LENGTH_AT, bytes.length - BATCH_LOG_OVERHEAD);
  view.setInt32(RECORD_COUNT_AT, recordCount - removedCount);
  view.setUint32(CRC_AT, crc32c(bytes, ATTRIBUTES_AT, bytes.length));
  return bytes;
}

function tryOpenRecords(bytes: Uint8Array, attributes: number, decompress: Decompress): Uint8Array | undefined {
  try {
    return openRecords(bytes, attributes, decompress);
  } catch (error) {
    return ignoreTrouble(error);
  }
}
