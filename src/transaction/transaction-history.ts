/**
 * Finds out whether a transaction was committed or aborted, when its marker was lost with a WAL. It uses the coordinator's log and the
 * partition's log, and no clock.
 *
 * With transaction.version 2, each transaction has its own producer epoch, so one record of the coordinator proves its outcome. With
 * earlier versions, all transactions of a producer share an epoch, so they must be counted. Each finished transaction has left a marker in
 * the partition. So if the partition has three markers of the producer, the open transaction is the producer's fourth.
 *
 * Invariant: if the open transaction could be any of several, the result is "commit" only if all of them were committed.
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
 * If a transaction's marker was lost, its outcome may be found by reading the partition from its start and counting the producer's earlier
 * markers. That is done only up to this many bytes, because read_committed consumers wait until the outcome is known.
 */
const MAX_COUNTED_BYTES = 256 * 1024 * 1024;

/**
 * Collects the outcomes of one producer's transactions in one partition, for one producer epoch. It is fed the records of the coordinator's
 * log in order.
 */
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
   * Notes that the coordinator's log may have lost records at this position. Later records then prove nothing, because the same producer
   * epoch may have been assigned again after the loss.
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
 * Returns the possible outcomes of the transaction that is open in a partition. `endings` has the outcomes of all the producer's
 * transactions in that partition, in order. `atLeast` and `atMost` say how many ended before the open one. For example, with 1 and 2, the
 * open transaction is the second or the third.
 */
export function listCandidates(endings: readonly Ending[], { atLeast, atMost }: EarlierCount): readonly Ending[] {
  const knownCount = endings.includes("unknown") ? endings.indexOf("unknown") : endings.length;
  return atMost < knownCount ? endings.slice(atLeast, atMost + 1) : endings.slice(Math.min(atLeast, knownCount));
}

export interface JudgeStep {
  readonly log: PartitionLog;
  readonly open: OpenTransaction;
  readonly ranges: CommittedRangesPort;
  /** True if the partition has been compacted. Its markers cannot be counted then, because compaction may have removed some. */
  readonly wasCompacted: boolean;
}

/**
 * Returns the possible outcomes of a transaction that is open in a partition. `endings` has the outcomes of all the producer's transactions
 * there, from the coordinator's log. If they are not all the same, the partition is read to find out which of them is the open one. Rejects
 * with a Trouble if that read fails.
 */
export async function findCandidates(endings: readonly Ending[], step: JudgeStep): Promise<readonly Ending[]> {
  return listCandidates(endings, new Set(endings).size > 1 ? await countEarlier(step) : NOT_COUNTED);
}

/**
 * Returns whether the open transaction is proven to be committed. A lost WAL leaves a gap in the partition's offsets, and older Weir
 * releases let the producer write after that gap. If it did, records of two transactions share one marker, so only an abort is safe, and
 * the result is false.
 */
export function isProvenCommit(candidates: readonly Ending[], { hasRecordsBehindGap }: OpenTransaction): boolean {
  return !hasRecordsBehindGap && candidates.length > 0 && candidates.every((ending) => ending === "commit");
}

/**
 * Counts the producer's transactions that ended in the partition before the open one, by their markers. The result is a range, because a
 * coordinator may write a marker twice. The upper limit counts all markers. The lower limit counts only those that come after new records
 * of the producer.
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
  // The count of markers is not reliable if some of the producer's batches are missing. They may have been lost with an earlier WAL. Or
  // they went to a deleted topic of the same name, and then the first sequence number in this partition is above 0.
  return hasGap || firstSequence === undefined || firstSequence > 0 ? NOT_COUNTED : count;
}

/**
 * Returns whether the partition has more than MAX_COUNTED_BYTES between these offsets. It adds up the sizes of the stored offset ranges.
 * Older ranges may be listed in a page in the bucket instead of in memory. They are looked up one by one too, so that the result
 * is the same either way.
 */
async function isTooLong(ranges: CommittedRangesPort, log: PartitionLog, startOffset: number, lastOffset: number): Promise<boolean> {
  let sizeBytes = 0;
  for (let at = startOffset; at <= lastOffset && sizeBytes <= MAX_COUNTED_BYTES;) {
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
  for (let at = startOffset; at < endOffset;) {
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
