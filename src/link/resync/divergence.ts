/**
 * For the resync of a linked topic: describes where a partition's log diverges from the source's, for its Iceberg table and for log
 * compaction. `common-end.ts` accepts an offset only if both logs have equal bytes there, and retention or log compaction may have removed
 * those. A table still has the rows of such records. So here the leader epochs can show a later point of divergence.
 */
import { LEADER_EPOCH_DISTANCE } from "../../metadata/links/link-maps.ts";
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
  /** Whether the resync cuts off committed records, either from `offset` on or of a transaction that spans it. In doubt it is true. */
  readonly cutsRecords: boolean;
  /**
   * Whether the source has or may get other records at offsets that this log has used. A source that has failed over has skipped those
   * offsets instead.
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
 * If the source was a copy of this log, returns the offset at which it was promoted or failed over. Its leader epochs show that offset,
 * because the epochs of a former copy begin far above those that it copied. If the source has deleted records beyond that offset, the
 * epochs give its log start offset instead.
 */
async function findSwitch(log: PartitionLog, source: SourceLog): Promise<number | undefined> {
  if (source.leaderEpoch < log.leaderEpoch + LEADER_EPOCH_DISTANCE / 2) return undefined;
  const { endOffset } = await readEpochEnd(source, log.leaderEpoch);
  if (endOffset <= 0) return undefined;
  if (endOffset <= source.start) return Math.min(endOffset, log.logEndOffset);
  if (endOffset > log.logEndOffset) return undefined;
  // The batches before that offset are compared if possible, because the topic may have been deleted and recreated here.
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
 * Returns the offset of the source's next record from `offset` on. A Fetch from the source passes over the offsets that a failover has
 * skipped.
 */
async function findNextRecord(source: SourceLog, offset: number): Promise<number> {
  const next = await readSourceBatch(source, offset);
  if (next === undefined) return offset >= source.end || offset + FAILOVER_GAP === source.end ? source.end : offset;
  return next.recordCount === 0 ? next.lastOffset + 1 : next.baseOffset;
}

/** Whether the log has committed records from `offset` on. A committed transaction is recognized by its marker. */
async function hasCommittedFrom(log: PartitionLog, offset: number): Promise<boolean> {
  if (offset >= log.logEndOffset) return false;
  if (offset < log.logStartOffset) return true;
  for (let [next, leftBytes] = [offset, SCAN_BYTES]; next < log.logEndOffset; ) {
    const slice = await log.read(next, { endOffset: log.logEndOffset, maxBytes: SCAN_BYTES / 8, atLeastOneBatch: true });
    const bytes = await copySlice(slice).finally(() => slice.release());
    const view = viewOf(bytes);
    for (let at = 0; at < bytes.length; ) {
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
 * Whether the source may have removed a tombstone that this log lacks. Such a tombstone is younger than this log's last common record, and
 * not older than the source's first new one.
 */
async function mayLackTombstones(log: PartitionLog, source: SourceLog, offset: number, firstNew: number, expiredBeforeMs: number) {
  if (offset === 0 || source.end <= firstNew) return false;
  const last = offset > log.logStartOffset ? await readBatchAt(log, offset) : undefined;
  if ((readHeader(last ?? new Uint8Array())?.maxTimestampMs ?? -1) > expiredBeforeMs) return false;
  const first = await readSourceBatch(source, firstNew);
  return first?.baseOffset !== firstNew || first.recordCount === 0 || first.maxTimestampMs <= expiredBeforeMs;
}
