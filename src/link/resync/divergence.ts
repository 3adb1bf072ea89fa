/**
 * Finds the offset at which a linked partition's log diverges from the source's, for a resync. The offset is needed if the topic has an
 * Iceberg table or is compacted.
 *
 * It can be higher than the offset that `common-end.ts` finds. That search needs equal batches in both logs, and retention or log
 * compaction may have removed them. A table still has the rows of such records, so this file also accepts matching leader epochs as
 * evidence.
 */
import { LEADER_EPOCH_DISTANCE } from "../../metadata/topics/copied-topics.ts";
import { readStoredBatch, type StoredBatch } from "../../partition/batch/batch-layout.ts";
import { readMarker } from "../../partition/batch/control-batch.ts";
import { MAX_EMPTY_OFFSETS } from "../../partition/batch/empty-batch.ts";
import { copySlice } from "../../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { BATCH_HEADER_BYTES, CONTROL_BIT, DELETE_HORIZON_BIT, TRANSACTIONAL_BIT } from "../../protocol/record-batch.ts";
import { fetchAt, readBatchAt, readEpochEnd, type SourcePartition } from "./common-end.ts";

/** Where and how a partition's log diverges from the source's. Brokers exchange this as JSON. */
export interface Divergence {
  /** The offset below which both logs have had the same records. It is at or above the result of `findCommonEnd`. */
  readonly offset: number;
  /**
   * Whether the resync removes committed records from this log: records from `offset` on, or of a transaction that spans that offset. It is
   * true if that cannot be ruled out.
   */
  readonly cutsRecords: boolean;
  /**
   * Whether the source has, or may later get, different records at offsets that this log has already used. It is false if the source began
   * as a copy of this log and was then failed over, because a failover skips those offsets.
   */
  readonly reusesOffsets: boolean;
  readonly sourceStart: number;
  /** Whether the source's log compaction may have removed a tombstone that this log has not seen. */
  readonly mayLackTombstones: boolean;
}

export interface SourceLog extends SourcePartition {
  readonly leaderEpoch: number;
  readonly start: number;
  readonly end: number;
}

export const FAILOVER_GAP = 2 * MAX_EMPTY_OFFSETS;
const SCAN_BYTES = 4 * 1024 ** 2;

/**
 * Finds where the log diverges from the source's. `source` is undefined if the source lacks the partition. `expiredBeforeMs` is set for a
 * compacted topic, where tombstones older than that time may have been removed. Rejects with a Trouble.
 */
export async function findDivergence(
  log: PartitionLog,
  source: SourceLog | undefined,
  commonEnd: number,
  expiredBeforeMs: number | undefined,
): Promise<Divergence> {
  const offset = Math.max(commonEnd, (source && (await findSwitch(log, source))) ?? 0);
  const cutsRecords = await hasCommittedFrom(log, offset);
  if (source === undefined) return { offset, cutsRecords, reusesOffsets: true, sourceStart: 0, mayLackTombstones: false };
  const nextOffset = await findNextRecord(source, Math.max(offset, source.start));
  const firstNew = nextOffset >= offset + FAILOVER_GAP ? offset + FAILOVER_GAP : offset;
  return {
    ...{ offset, cutsRecords, sourceStart: source.start },
    reusesOffsets: nextOffset < log.logEndOffset,
    mayLackTombstones: expiredBeforeMs !== undefined && (await mayLackTombstones(log, source, offset, firstNew, expiredBeforeMs)),
  };
}

/**
 * Handles a failback, in which the source cluster's partition was once a copy of this log. Returns the offset at which that copy was
 * promoted or failed over, or undefined if there is no sign of that. The source's leader epochs show the offset, because a former copy's
 * own epochs begin far above those that it copied. If the source has deleted its records up to a later offset, the result is the source's
 * log start offset instead.
 */
async function findSwitch(log: PartitionLog, source: SourceLog): Promise<number | undefined> {
  if (source.leaderEpoch < log.leaderEpoch + LEADER_EPOCH_DISTANCE / 2) return undefined;
  const { endOffset } = await readEpochEnd(source, log.leaderEpoch);
  if (endOffset <= 0) return undefined;
  if (endOffset <= source.start) return Math.min(endOffset, log.logEndOffset);
  if (endOffset > log.logEndOffset) return undefined;
  // The leader epochs alone could mislead, because the topic may have been deleted and recreated here. So the last batch before `endOffset`
  // is also compared in both logs, if both still have it uncompacted.
  const own = endOffset > log.logStartOffset ? await readBatchAt(log, endOffset) : undefined;
  const theirs = own && (await fetchAt(source, endOffset - 1, false))?.records;
  const isComparable = own !== undefined && theirs instanceof Uint8Array && [own, theirs].every(isUncompacted);
  if (!isComparable || readHeader(theirs)!.baseOffset >= endOffset) return endOffset;
  return Buffer.compare(own, theirs.subarray(0, own.length)) === 0 ? endOffset : undefined;
}

function readHeader(bytes: Uint8Array): StoredBatch | undefined {
  return bytes.length < BATCH_HEADER_BYTES ? undefined : readStoredBatch(viewOf(bytes), 0);
}

function isUncompacted(bytes: Uint8Array): boolean {
  const batch = readHeader(bytes);
  return (
    batch !== undefined && batch.recordCount === batch.lastOffset + 1 - batch.baseOffset && (batch.attributes & DELETE_HORIZON_BIT) === 0
  );
}

async function readSourceBatch(source: SourceLog, offset: number): Promise<StoredBatch | undefined> {
  const records = offset < source.end ? (await fetchAt(source, offset, false))?.records : undefined;
  return records instanceof Uint8Array ? readHeader(records) : undefined;
}

/**
 * Returns the offset of the source cluster's first record at or after `offset`. A failover may have left a gap in the source's offsets, and
 * a Fetch jumps over such a gap.
 */
async function findNextRecord(source: SourceLog, offset: number): Promise<number> {
  const next = await readSourceBatch(source, offset);
  if (next === undefined) return offset >= source.end || offset + FAILOVER_GAP === source.end ? source.end : offset;
  return next.recordCount === 0 ? next.lastOffset + 1 : next.baseOffset;
}

/**
 * Returns whether the log has committed records from `offset` on: a non-transactional record, or a commit marker. It scans about 4 MiB, and
 * returns true if that does not settle it.
 */
async function hasCommittedFrom(log: PartitionLog, offset: number): Promise<boolean> {
  if (offset >= log.logEndOffset) return false;
  if (offset < log.logStartOffset) return true;
  for (let [next, leftBytes] = [offset, SCAN_BYTES]; next < log.logEndOffset;) {
    const slice = await log.read(next, { endOffset: log.logEndOffset, maxBytes: SCAN_BYTES / 8, atLeastOneBatch: true });
    const bytes = await copySlice(slice).finally(() => slice.release());
    const view = viewOf(bytes);
    for (let at = 0; at < bytes.length;) {
      const batch = readStoredBatch(view, at);
      const isControl = (batch.attributes & CONTROL_BIT) !== 0;
      if (isControl ? readMarker(bytes, view, batch)?.isCommit : batch.recordCount > 0 && (batch.attributes & TRANSACTIONAL_BIT) === 0)
        return true;
      at = batch.end;
    }
    leftBytes -= bytes.length;
    if (leftBytes <= 0 || slice.nextOffset <= next) return true;
    next = slice.nextOffset;
  }
  return false;
}

/**
 * Returns whether the source's log compaction may have removed a tombstone that this log never received. Compaction removes only tombstones
 * from before `expiredBeforeMs`. So the answer is no if the last record that both logs share is newer than that time, or if the source's
 * next record is.
 */
async function mayLackTombstones(log: PartitionLog, source: SourceLog, offset: number, firstNew: number, expiredBeforeMs: number) {
  if (offset === 0 || source.end <= firstNew) return false;
  const last = offset > log.logStartOffset ? await readBatchAt(log, offset) : undefined;
  if ((readHeader(last ?? new Uint8Array())?.maxTimestampMs ?? -1) > expiredBeforeMs) return false;
  const first = await readSourceBatch(source, firstNew);
  return first?.baseOffset !== firstNew || first.recordCount === 0 || first.maxTimestampMs <= expiredBeforeMs;
}
