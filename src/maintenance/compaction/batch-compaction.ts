/**
 * Compacts one batch. It keeps the records whose key has no newer record. They keep their offsets, bytes and order, and the batch keeps the
 * offsets that it covers, its producer and its sequence (Kafka's Cleaner and MemoryRecords.filterTo).
 *
 * A tombstone (a record without a value) stays for `delete.retention.ms` after the first compaction run that sees it. So a consumer that
 * has read an older value also gets the tombstone. That run stores the end of this time, the delete horizon, in the batch's base timestamp
 * (KIP-534).
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import type { KeyTables } from "../../native/addon.ts";
import { CODEC_NONE, readStoredBatch, type StoredBatch } from "../../partition/batch/batch-layout.ts";
import { makeEmptyBatch, NO_TIMESTAMP } from "../../partition/batch/empty-batch.ts";
import { type Compress, type Decompress, MAX_DECOMPRESSED_BATCH_BYTES } from "../../partition/batch/record-content.ts";
import { nextRecord, startWalk } from "../../partition/batch/record-walk.ts";
import { setInt16, setInt32, setInt64Number, viewOf } from "../../protocol/big-endian.ts";
import {
  ATTRIBUTES_AT,
  BASE_TIMESTAMP_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  COMPRESSION_MASK,
  CONTROL_BIT,
  CRC_AT,
  DELETE_HORIZON_BIT,
  LENGTH_AT,
  LOG_APPEND_TIME_BIT,
  MAX_TIMESTAMP_AT,
  RECORD_COUNT_AT,
} from "../../protocol/record-batch.ts";
import type { KeyMap } from "./key-map.ts";

export interface BatchCompactionOptions {
  readonly compress: Compress;
  readonly decompress: Decompress;
  readonly crc32c: Crc32c;
  readonly keyTables: KeyTables;
  /**
   * The offset map of log compaction. It has the newest offset of each key that occurs in the part of the log which is not compacted yet.
   */
  readonly map: KeyMap;
  /** Returns whether the batch belongs to an aborted transaction. */
  readonly isAborted: (batch: StoredBatch) => boolean;
  /**
   * A lower bound for the current time, which allows for a wrong clock. A batch's tombstones may be removed if its delete horizon is before
   * this time.
   */
  readonly nowMs: number;
  /**
   * An upper bound for the current time, which allows for a wrong clock. A new delete horizon, after which a batch's tombstones may be
   * removed, is this time plus `delete.retention.ms`.
   */
  readonly latestMs: number;
  readonly deleteRetentionMs: number;
  /**
   * The offset up to which log compaction has seen all keys, in this run or an earlier one. A tombstone at or above it must not begin to
   * expire, because older values of its key may still be in the log.
   */
  readonly endOffset: number;
  /**
   * The last offset of the partition's log. As in Kafka, the batch with this offset keeps its tombstones or its transaction marker. The
   * value is Infinity if the last batch is compacted like any other.
   */
  readonly keptOffset: number;
  /** Is called for each batch that still has tombstones, with the time after which they may be removed (the delete horizon). */
  readonly onHorizon: (horizonMs: number) => void;
}

/**
 * If `delete.retention.ms` is above this value (100 years), tombstones are kept for ever, and no delete horizon is written into their
 * batch. The records' timestamps are stored relative to the horizon, and Go clients overflow at a difference of 292 years.
 */
const MAX_DELETE_RETENTION_MS = 100 * 365 * 86_400_000;
/**
 * The size limit for a batch's decompressed records during log compaction. It is three times the limit for producers, because compaction
 * can enlarge a batch. Storing a delete horizon adds up to 9 bytes to each record's timestamp delta, and the smallest record has 7 bytes.
 */
const MAX_RECORDS_BYTES = 3 * MAX_DECOMPRESSED_BATCH_BYTES;

/**
 * Returns the records of a batch, decompressed if necessary. Throws an error with the code "batch-unreadable" if they cannot be
 * decompressed.
 */
export function openRecords(bytes: Uint8Array, attributes: number, decompress: Decompress): Uint8Array {
  const codec = attributes & COMPRESSION_MASK;
  if (codec === CODEC_NONE) return bytes.subarray(BATCH_HEADER_BYTES);
  try {
    return decompress(codec, bytes, BATCH_HEADER_BYTES, bytes.length, MAX_RECORDS_BYTES);
  } catch (error) {
    const message = `the batch at offset ${readStoredBatch(viewOf(bytes), 0).baseOffset} cannot be decompressed: ${messageOf(error)}`;
    throw new Trouble({ code: "batch-unreadable", message, retryable: true });
  }
}

/**
 * Returns the time after which the batch's tombstones may be removed (its delete horizon). Returns Infinity if the batch has no horizon or
 * no tombstones. It also does so if the batch contains `keptOffset`, the log's last offset, because that batch keeps its tombstones.
 */
export function findHorizon(bytes: Uint8Array, keptOffset: number, decompress: Decompress): number {
  const batch = readStoredBatch(viewOf(bytes), 0);
  if ((batch.attributes & DELETE_HORIZON_BIT) === 0 || batch.lastOffset >= keptOffset) return Number.POSITIVE_INFINITY;
  const records = openRecords(bytes, batch.attributes, decompress);
  startWalk(0);
  for (let index = 0; index < batch.recordCount; index++) {
    if (nextRecord(records, records.length)?.valueLength === -1) return batch.baseTimestampMs;
  }
  return Number.POSITIVE_INFINITY;
}

/**
 * Returns the batch without its superseded records. That is `bytes` itself if nothing changes, and undefined if no record is kept.
 * Transaction markers are unchanged. Records without a key are removed, as in Kafka. A topic can have such records if it was not compacted
 * before.
 */
export function compactBatch(bytes: Uint8Array, options: BatchCompactionOptions): Uint8Array | undefined {
  const batch = readStoredBatch(viewOf(bytes), 0);
  if ((batch.attributes & CONTROL_BIT) !== 0) return bytes;
  if (batch.recordCount === 0 || options.isAborted(batch)) return undefined;
  const all = openRecords(bytes, batch.attributes, options.decompress);
  const hasHorizon = (batch.attributes & DELETE_HORIZON_BIT) !== 0;
  const isNoted = batch.lastOffset < options.endOffset;
  const mayExpire = isNoted && batch.lastOffset < options.keptOffset;
  const isPastHorizon = mayExpire && hasHorizon && options.nowMs > batch.baseTimestampMs;
  const { kept, tombstones, maxTimestampDelta, records } = options.map.sift(all, batch.recordCount, batch.baseOffset, isPastHorizon);
  if (kept === 0) return undefined;
  const horizonMs = isNoted && tombstones > 0 && !hasHorizon ? chooseHorizon(batch, options) : undefined;
  const expiresMs = hasHorizon ? batch.baseTimestampMs : horizonMs;
  if (mayExpire && tombstones > 0 && expiresMs !== undefined) options.onHorizon(expiresMs);
  if (kept === batch.recordCount && horizonMs === undefined) return bytes;
  const rest = { records: records ?? all, count: kept, maxTimestampMs: batch.baseTimestampMs + maxTimestampDelta };
  return writeBatch(bytes, batch, rest, horizonMs, options);
}

/**
 * Returns the time after which a batch's tombstones may be removed (its delete horizon), which is now plus `delete.retention.ms`. The
 * horizon replaces the batch's base timestamp, and the records' timestamps are stored relative to it. Returns undefined if the horizon is
 * too far away for that.
 */
function chooseHorizon({ baseTimestampMs }: StoredBatch, { latestMs, deleteRetentionMs }: BatchCompactionOptions): number | undefined {
  const horizonMs = latestMs + deleteRetentionMs;
  return deleteRetentionMs <= MAX_DELETE_RETENTION_MS && Math.abs(baseTimestampMs - horizonMs) <= Number.MAX_SAFE_INTEGER
    ? horizonMs
    : undefined;
}

interface Rest {
  readonly records: Uint8Array;
  readonly count: number;
  readonly maxTimestampMs: number;
}

function writeBatch(
  old: Uint8Array,
  { attributes, baseTimestampMs }: StoredBatch,
  { records, count, maxTimestampMs }: Rest,
  horizonMs: number | undefined,
  { compress, crc32c, keyTables }: BatchCompactionOptions,
): Uint8Array {
  const content = horizonMs === undefined ? records : keyTables.shiftTimestamps(records, count, baseTimestampMs - horizonMs);
  assert(content !== null, "records are read again");
  const codec = attributes & COMPRESSION_MASK;
  const packed = codec === CODEC_NONE ? content : compress(codec, content, undefined);
  const bytes = new Uint8Array(BATCH_HEADER_BYTES + packed.length);
  bytes.set(old.subarray(0, BATCH_HEADER_BYTES));
  bytes.set(packed, BATCH_HEADER_BYTES);
  // The batch header is updated with helper functions instead of a DataView. A DataView would force an ArrayBuffer to be allocated for each
  // batch, which slows down garbage collection.
  setInt32(bytes, LENGTH_AT, bytes.length - BATCH_LOG_OVERHEAD);
  setInt32(bytes, RECORD_COUNT_AT, count);
  if ((attributes & LOG_APPEND_TIME_BIT) === 0) setInt64Number(bytes, MAX_TIMESTAMP_AT, Math.max(maxTimestampMs, NO_TIMESTAMP));
  if (horizonMs !== undefined) {
    setInt16(bytes, ATTRIBUTES_AT, attributes | DELETE_HORIZON_BIT);
    setInt64Number(bytes, BASE_TIMESTAMP_AT, horizonMs);
  }
  setInt32(bytes, CRC_AT, crc32c(bytes, ATTRIBUTES_AT, bytes.length));
  return bytes;
}

/**
 * Returns a batch without records that has the offsets of the batch `bytes`. Log compaction writes it in place of a batch whose records are
 * all removed, if the offsets or the header are still needed. A transaction marker becomes an ordinary empty batch.
 */
export function emptyBatch(bytes: Uint8Array, crc32c: Crc32c): Uint8Array {
  const { attributes, baseOffset, leaderEpoch } = readStoredBatch(viewOf(bytes), 0);
  if ((attributes & CONTROL_BIT) !== 0) return makeEmptyBatch({ baseOffset, offsets: 1, leaderEpoch }, crc32c);
  const empty = bytes.slice(0, BATCH_HEADER_BYTES);
  setInt32(empty, LENGTH_AT, BATCH_HEADER_BYTES - BATCH_LOG_OVERHEAD);
  setInt32(empty, RECORD_COUNT_AT, 0);
  setInt16(empty, ATTRIBUTES_AT, attributes & ~(COMPRESSION_MASK | DELETE_HORIZON_BIT));
  setInt64Number(empty, BASE_TIMESTAMP_AT, NO_TIMESTAMP);
  setInt64Number(empty, MAX_TIMESTAMP_AT, NO_TIMESTAMP);
  setInt32(empty, CRC_AT, crc32c(empty, ATTRIBUTES_AT, empty.length));
  return empty;
}
