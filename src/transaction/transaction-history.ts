/**
 * Finds out how a transaction ended whose marker was lost with a WAL. The evidence is the coordinator's log and the partition's log. No clock is used.
 *
 * With transaction.version 2 each transaction has an epoch of its own, so one record of the coordinator is proof. Before that version, all transactions of a
 * producer share an epoch. Each of them has left a marker in the partition, so the number of markers says which one is still open there.
 *
 * Invariant: the verdict is "commit" only if every transaction that may be the open one was committed.
 */
import { Trouble } from "../base/trouble.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import { copySlice, forEachBatch } from "../partition/batch/stored-batches.ts";
import { isGapBatch } from "../partition/offset-gap.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import type { OpenTransaction } from "../partition/transaction-ports.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { CONTROL_BIT } from "../protocol/record-batch.ts";
import type { CommittedRangesPort } from "../storage/ports.ts";
import { resolveRange } from "../storage/stream/paged-ranges.ts";
import { partitionKey, type TransactionFields } from "./transaction-entry.ts";
import { replayTransactions } from "./transaction-records.ts";
import type { Ending, ProducerIdentity } from "./transaction-types.ts";

export type ProducerPlace = ProducerIdentity & TopicPartition;

/** How many transactions of the same producer and epoch ended in the partition before the open one. */
export interface EarlierCount {
  readonly atLeast: number;
  readonly atMost: number;
}

export const NOT_COUNTED: EarlierCount = { atLeast: 0, atMost: Number.POSITIVE_INFINITY };

const READ_BYTES = 4 * 1024 * 1024;
/**
 * The most bytes of a partition that are read to count a producer's markers. A larger partition is not read, because consumers wait until
 * the open transaction is decided.
 */
const MAX_COUNTED_BYTES = 256 * 1024 * 1024;

/** Collects how the transactions of one producer and epoch in one partition ended, from the records of the coordinator's log in order. */
export class TransactionHistory {
  readonly #place: ProducerPlace;
  #endings: Ending[] = [];
  #last: TransactionFields | undefined;
  #transactionalId: string | undefined;
  #isComplete = false;

  constructor(place: ProducerPlace) {
    this.#place = place;
  }

  /** The producer's transactional id, or undefined if no record has named the producer. */
  get transactionalId(): string | undefined {
    return this.#transactionalId;
  }

  get endings(): readonly Ending[] {
    const isOngoing = !this.#isComplete && this.#last !== undefined && this.#isOngoingHere(this.#last);
    return isOngoing ? [...this.#endings, "ongoing"] : this.#endings;
  }

  noteRecord(transactionalId: string, fields: TransactionFields): void {
    if (fields.producerId !== this.#place.producerId || this.#isComplete) return;
    const { state, producerEpoch, clientVersion } = fields;
    const epoch = this.#place.producerEpoch;
    const isCommit = state === "PrepareCommit" || state === "CompleteCommit";
    const last = this.#last;
    if (isCommit && clientVersion === 2 && producerEpoch === epoch + 1) this.#endings = ["commit"];
    else if (last === undefined) {
      const isBeforeFirst = producerEpoch < epoch || (producerEpoch === epoch && state === "Empty");
      if (!isBeforeFirst) this.#endings.push("unknown");
    } else if (state !== "Ongoing" && this.#isOngoingHere(last)) this.#endings.push(isCommit ? "commit" : "abort");
    this.#transactionalId = transactionalId;
    this.#last = fields;
    this.#isComplete = producerEpoch > epoch;
  }

  /**
   * Notes that records of the coordinator's log may be missing at this position. Later records prove nothing, because a producer epoch may
   * have been assigned twice.
   */
  noteGap(): void {
    if (this.#last === undefined || this.#isComplete) return;
    this.#endings.push("unknown");
    this.#isComplete = true;
  }

  #isOngoingHere({ state, producerEpoch, partitions }: TransactionFields): boolean {
    return state === "Ongoing" && producerEpoch === this.#place.producerEpoch && partitions.has(partitionKey(this.#place));
  }
}

/**
 * Reads a partition of __transaction_state from its start, and passes each record to the `histories`. Rejects with a Trouble if the read
 * fails.
 */
export async function readHistories(log: PartitionLog, histories: readonly TransactionHistory[], decompress: Decompress): Promise<void> {
  const noteGap = (): void => {
    for (const history of histories) history.noteGap();
  };
  const onTransaction = (transactionalId: string, fields: TransactionFields | undefined): void => {
    if (fields !== undefined) for (const history of histories) history.noteRecord(transactionalId, fields);
  };
  const { logStartOffset } = log;
  for await (const bytes of readFrom(log, logStartOffset, log.highWatermark)) {
    replayTransactions(bytes, logStartOffset, decompress, { onTransaction, onGap: noteGap, onUnreadable: noteGap, onUnknown: () => {} });
  }
}

/**
 * Returns the possible outcomes of the transaction that is open in a partition. `endings` has the outcomes of the producer's transactions
 * there, in order. For example, if 1 to 2 transactions ended before the open one, it is the second or the third.
 */
export function listCandidates(endings: readonly Ending[], { atLeast, atMost }: EarlierCount): readonly Ending[] {
  const knownCount = endings.includes("unknown") ? endings.indexOf("unknown") : endings.length;
  return atMost < knownCount ? endings.slice(atLeast, atMost + 1) : endings.slice(Math.min(atLeast, knownCount));
}

export interface JudgeStep {
  readonly log: PartitionLog;
  readonly open: OpenTransaction;
  readonly ranges: CommittedRangesPort;
  /** Log compaction may have removed markers. */
  readonly wasCompacted: boolean;
}

/**
 * Returns the possible outcomes of the open transaction. The partition is read, to count the producer's earlier transactions, only if
 * `endings` differ. Rejects with a Trouble if the read fails.
 */
export async function findCandidates(endings: readonly Ending[], step: JudgeStep): Promise<readonly Ending[]> {
  return listCandidates(endings, new Set(endings).size > 1 ? await countEarlier(step) : NOT_COUNTED);
}

/**
 * Returns whether the open transaction is proven to be committed. An earlier release let a producer add records of its next transaction to
 * the open one. No single marker is right for both, so only an abort is safe then.
 */
export function isProvenCommit(candidates: readonly Ending[], { hasRecordsBehindGap }: OpenTransaction): boolean {
  return !hasRecordsBehindGap && candidates.length > 0 && candidates.every((ending) => ending === "commit");
}

/**
 * Counts the producer's earlier transactions in the partition. A coordinator may write a marker twice, so the number of markers is the
 * upper limit. The markers that follow records of the producer give the lower limit.
 */
async function countEarlier({ log, open, ranges, wasCompacted }: JudgeStep): Promise<EarlierCount> {
  const { producerId, producerEpoch, firstOffset } = open;
  const startOffset = ranges.getForkedEnd(log) ?? 0;
  const isIncomplete = (): boolean => wasCompacted || log.logStartOffset > startOffset;
  if (isIncomplete() || (await isTooLong(ranges, log, startOffset, firstOffset)) || isIncomplete()) return NOT_COUNTED;
  const count = { atLeast: 0, atMost: 0 };
  let firstSequence: number | undefined;
  let hasRecords = false;
  let hasGap = false;
  for await (const bytes of readFrom(log, startOffset, firstOffset + 1)) {
    forEachBatch(bytes, viewOf(bytes), (batch) => {
      if (batch.baseOffset > firstOffset) return;
      hasGap ||= isGapBatch(batch) && firstSequence !== undefined;
      if (batch.producerId !== producerId || batch.producerEpoch !== producerEpoch) return;
      const isMarker = (batch.attributes & CONTROL_BIT) !== 0;
      if (isMarker) count.atMost += 1;
      else firstSequence ??= batch.baseSequence;
      if (isMarker && hasRecords) count.atLeast += 1;
      hasRecords = !isMarker;
    });
  }
  // The producer's first batches are missing: they were lost in an earlier gap, or went to a deleted topic of the same name.
  return hasGap || firstSequence === undefined || firstSequence > 0 ? NOT_COUNTED : count;
}

/**
 * Returns whether the partition has more than MAX_COUNTED_BYTES between these offsets. A page of old ranges is measured by the ranges that
 * it lists, so that moving ranges into a page does not change the result.
 */
async function isTooLong(ranges: CommittedRangesPort, log: PartitionLog, startOffset: number, lastOffset: number): Promise<boolean> {
  let sizeBytes = 0;
  for (let at = startOffset; at <= lastOffset && sizeBytes <= MAX_COUNTED_BYTES; ) {
    const range = await resolveRange(ranges, log, at);
    if (range === undefined || range.baseOffset > lastOffset) break;
    sizeBytes += range.sizeBytes;
    at = range.endOffset;
  }
  return sizeBytes > MAX_COUNTED_BYTES;
}

/** Reads whole batches until `endOffset` is reached or passed. */
async function* readFrom(log: PartitionLog, startOffset: number, endOffset: number): AsyncGenerator<Uint8Array> {
  const { logStartOffset } = log;
  for (let at = startOffset; at < endOffset; ) {
    const slice = await log.read(at, { endOffset: log.highWatermark, maxBytes: READ_BYTES, atLeastOneBatch: true });
    try {
      if (slice.sizeBytes === 0 || log.logStartOffset !== logStartOffset) {
        const message = `partition ${log.topicId}-${log.partition} cannot be read at offset ${at} now`;
        throw new Trouble({ code: "partition-unreadable", message, retryable: true });
      }
      at = slice.nextOffset;
      yield await copySlice(slice);
    } finally {
      slice.release();
    }
  }
}
