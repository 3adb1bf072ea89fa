/**
 * Finds the exact record for a ListOffsets by timestamp or by max timestamp, also inside compressed batches. Works on private copies of
 * stored batches.
 */

import { freeIfLarge } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import { runLongStep } from "../base/work/long-steps.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES, COMPRESSION_MASK, LOG_APPEND_TIME_BIT } from "../protocol/record-batch.ts";
import { CODEC_NONE, type StoredBatch } from "./batch/batch-layout.ts";
import { type Decompress, MAX_DECOMPRESSED_BATCH_BYTES } from "./batch/record-content.ts";
import { nextRecord, startWalk } from "./batch/record-walk.ts";
import { copySlice, forEachBatch } from "./batch/stored-batches.ts";
import type { PartitionLog } from "./partition-log.ts";

export interface FoundRecord {
  readonly offset: number;
  readonly timestampMs: number;
  readonly leaderEpoch: number;
}

/**
 * The maximum number of attempts to find the record with the greatest timestamp. An attempt fails if log compaction has just removed that
 * record.
 */
const MAX_TIMESTAMP_ATTEMPTS = 3;
/** A batch with more content is searched in turn with other work. One request may search a batch of each partition. */
const SEARCHED_AT_ONCE_BYTES = 2 * 1024 * 1024;

export interface SearchTools {
  readonly clock: Clock;
  readonly decompress: Decompress;
}

/**
 * Finds the first record of one batch, at or above `fromOffset`, whose timestamp is at least `timestampMs`. Throws what `decompress`
 * throws.
 */
export function findInBatch(
  bytes: Uint8Array,
  batch: StoredBatch,
  timestampMs: number,
  fromOffset: number,
  decompress: Decompress,
): FoundRecord | undefined {
  return findRecord(bytes, batch, fromOffset, decompress, (record) => record.timestampMs >= timestampMs);
}

/** Returns the batch's first record with the greatest timestamp, at or above `fromOffset`. */
function findGreatest(bytes: Uint8Array, batch: StoredBatch, fromOffset: number, decompress: Decompress): FoundRecord | undefined {
  let greatest: FoundRecord | undefined;
  findRecord(bytes, batch, fromOffset, decompress, (record) => {
    if (greatest === undefined || record.timestampMs > greatest.timestampMs) greatest = record;
    return false;
  });
  return greatest;
}

function findRecord(
  bytes: Uint8Array,
  batch: StoredBatch,
  fromOffset: number,
  decompress: Decompress,
  isWanted: (record: FoundRecord) => boolean,
): FoundRecord | undefined {
  const { leaderEpoch } = batch;
  const isLogAppendTime = (batch.attributes & LOG_APPEND_TIME_BIT) !== 0;
  // With LogAppendTime all records have the batch's timestamp, so they need not be read. That works only for a complete batch, because log
  // compaction may have removed the first records.
  if (isLogAppendTime && batch.recordCount === batch.lastOffset - batch.baseOffset + 1) {
    const record = { offset: Math.max(batch.baseOffset, fromOffset), timestampMs: batch.maxTimestampMs, leaderEpoch };
    return isWanted(record) ? record : undefined;
  }
  const codec = batch.attributes & COMPRESSION_MASK;
  const isPlain = codec === CODEC_NONE;
  const start = batch.start + BATCH_HEADER_BYTES;
  const records = isPlain ? bytes : decompress(codec, bytes, start, batch.end, MAX_DECOMPRESSED_BATCH_BYTES);
  const end = isPlain ? batch.end : records.length;
  let found: FoundRecord | undefined;
  startWalk(isPlain ? start : 0);
  for (let index = 0; index < batch.recordCount && found === undefined; index++) {
    const next = nextRecord(records, end);
    if (next === undefined) break;
    const timestampMs = isLogAppendTime ? batch.maxTimestampMs : batch.baseTimestampMs + next.timestampDelta;
    const record = { offset: batch.baseOffset + next.offsetDelta, timestampMs, leaderEpoch };
    if (record.offset >= fromOffset && isWanted(record)) found = record;
  }
  if (!isPlain) freeIfLarge(records);
  return found;
}

/**
 * Finds the log's first record below `endOffset` whose timestamp is at least `timestampMs`. Records below the log start are ignored.
 * Rejects with a Trouble.
 */
export async function findByTimestamp(
  log: PartitionLog,
  timestampMs: number,
  endOffset: number,
  tools: SearchTools,
): Promise<FoundRecord | undefined> {
  for (let from = log.logStartOffset; ;) {
    const baseOffset = await log.stream.findBatchByTimestamp(timestampMs, from, endOffset);
    if (baseOffset === undefined) return undefined;
    const searched = await searchBatchAt(log, Math.max(baseOffset, from), tools, (bytes, batch, fromOffset, decompress) =>
      findInBatch(bytes, batch, timestampMs, fromOffset, decompress),
    );
    if (searched === undefined) return undefined;
    if (searched.found !== undefined) return searched.found;
    from = searched.nextOffset;
  }
}

/** The first record with the greatest timestamp below the high watermark. Rejects with a Trouble. */
export async function findMaxTimestamp(log: PartitionLog, tools: SearchTools): Promise<FoundRecord | undefined> {
  let fromOffset = log.logStartOffset;
  /**
   * The log start offset may lie inside a batch, and the batch's max timestamp may belong to a record that is already deleted. `rest` is
   * then the record with the greatest timestamp among that batch's remaining records.
   */
  let rest: FoundRecord | undefined;
  for (let attempt = 0; attempt < MAX_TIMESTAMP_ATTEMPTS; attempt++) {
    const batch = await log.stream.findMaxTimestampBatch(fromOffset, log.highWatermark);
    // Batches that log compaction has emptied have no timestamp.
    if (batch === undefined || batch.maxTimestampMs < 0) return rest;
    const searched = await searchBatchAt(log, Math.max(batch.baseOffset, log.logStartOffset), tools, findGreatest);
    const { found, nextOffset } = searched ?? {};
    if (found?.timestampMs === batch.maxTimestampMs) return rest !== undefined && rest.timestampMs >= found.timestampMs ? rest : found;
    // The record with the batch's max timestamp was not found. If the batch straddles the log start offset, that record may lie below it.
    // Otherwise log compaction has just removed the record, and the search begins again.
    if (found === undefined || nextOffset === undefined || batch.baseOffset >= log.logStartOffset) continue;
    rest = found;
    fromOffset = nextOffset;
  }
  return rest;
}

type Search = (bytes: Uint8Array, batch: StoredBatch, fromOffset: number, decompress: Decompress) => FoundRecord | undefined;

async function searchBatchAt(
  log: PartitionLog,
  offset: number,
  { clock, decompress }: SearchTools,
  search: Search,
): Promise<{ readonly found: FoundRecord | undefined; readonly nextOffset: number } | undefined> {
  const limits = { endOffset: log.highWatermark, maxBytes: 1, atLeastOneBatch: true };
  const slice = log.tryRead(offset, limits) ?? (await log.read(offset, limits));
  try {
    if (slice.sizeBytes === 0) return undefined;
    const bytes = await copySlice(slice);
    const searchUpTo = (maxBytes: number) => {
      const bounded: Decompress = (codec, packed, start, end) => decompress(codec, packed, start, end, maxBytes);
      let found: FoundRecord | undefined;
      forEachBatch(bytes, viewOf(bytes), (batch) => {
        found ??= search(bytes, batch, Math.max(log.logStartOffset, 0), bounded);
      });
      return { found, nextOffset: slice.nextOffset };
    };
    try {
      return searchUpTo(SEARCHED_AT_ONCE_BYTES);
    } catch {
      return await runLongStep(clock, "a search by timestamp", () => searchUpTo(MAX_DECOMPRESSED_BATCH_BYTES));
    }
  } finally {
    slice.release();
  }
}
