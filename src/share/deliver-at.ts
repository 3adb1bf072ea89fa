/** Reads the header `weir.deliver-at` of a batch's records: decimal milliseconds since 1970. If a record has several, the last one counts. */
import { assert } from "../base/assert.ts";
import { freeIfLarge } from "../base/buffer-pool.ts";
import type { ByteSource } from "../base/byte-source.ts";
import { CODEC_NONE, readStoredBatch } from "../partition/batch/batch-layout.ts";
import { type Decompress, MAX_DECOMPRESSED_BATCH_BYTES } from "../partition/batch/record-content.ts";
import { getWalkPosition, nextRecord, startWalk } from "../partition/batch/record-walk.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { Reader } from "../protocol/reader.ts";
import { BATCH_HEADER_BYTES, COMPRESSION_MASK } from "../protocol/record-batch.ts";
import { DELIVER_AT_HEADER, parseDueTime } from "../protocol/writes/due-time.ts";

const NAME = new TextEncoder().encode(DELIVER_AT_HEADER);

/**
 * Returns the delivery time of each record in a batch that has the header `weir.deliver-at`, by offset. A malformed value gives NaN. The
 * batch `source` must be in memory. The function throws if `decompress` does.
 */
export function readDueTimes(source: ByteSource, decompress: Decompress): Map<number, number> {
  const bytes = new Uint8Array(source.sizeBytes);
  assert(source.tryCopy(0, bytes.length, bytes, 0), "a batch that was just found is in memory");
  const { baseOffset, attributes, recordCount } = readStoredBatch(viewOf(bytes), 0);
  const codec = attributes & COMPRESSION_MASK;
  const records =
    codec === CODEC_NONE
      ? bytes.subarray(BATCH_HEADER_BYTES)
      : decompress(codec, bytes, BATCH_HEADER_BYTES, bytes.length, MAX_DECOMPRESSED_BATCH_BYTES);
  const times = new Map<number, number>();
  startWalk(0);
  for (let index = 0; index < recordCount; index++) {
    const record = nextRecord(records, records.length);
    if (record === undefined) throw new Error(`record ${index} of the batch at offset ${baseOffset} is malformed`);
    if (record.headerCount === 0) continue;
    const reader = new Reader(records.subarray(record.valueAt + Math.max(0, record.valueLength), getWalkPosition()));
    for (let left = reader.readVarint(); left > 0; left--) {
      const name = reader.readRaw(reader.readVarint());
      const value = reader.readRaw(Math.max(0, reader.readVarint()));
      if (name.length === NAME.length && name.every((byte, at) => byte === NAME[at]))
        times.set(baseOffset + record.offsetDelta, parseDueTime(value));
    }
  }
  if (codec !== CODEC_NONE) freeIfLarge(records);
  return times;
}
