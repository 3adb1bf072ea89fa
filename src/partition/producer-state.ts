/**
 * The producer state of a partition (KIP-98). For each producer id it has the epoch, the last five batches, and the first offset of the
 * open transaction. So a retry of one of those batches gets its original response, and a sequence gap is detected. It uses no clock and no
 * IO.
 *
 * Invariants
 * - `check` changes nothing. `record`, `touch` and `endTransaction` are called right after the append, with no await since the check.
 * - The state depends only on the appended batches. So a checkpoint and the batches after it are enough to rebuild it.
 *
 * An unknown producer may begin with any sequence number, because its state may have expired. The response is never UNKNOWN_PRODUCER_ID
 * (KIP-360). Expiry is measured from the broker's wall clock at the append, whereas Kafka uses the client's timestamps. A producer with an
 * open transaction is never forgotten. `producers/idle-producers.ts` decides when other producers are forgotten, and
 * `producers/producer-table.ts` stores the entries.
 */
import type { StateOwner } from "../flow/state/state-owners.ts";
import { addToSequence } from "./batch/batch-layout.ts";
import { NO_ROW, type ProducerMemory, ProducerTable, type RememberedBatch } from "./producers/producer-table.ts";
import { NO_GUARD, type Verification } from "./verification.ts";

/**
 * If a partition has state for more producers than this, the producers that have been idle for longest are forgotten before they expire.
 */
export const MAX_PRODUCERS_PER_PARTITION = 50_000;
export const NO_SEQUENCE = -1;
/**
 * The producer epoch of a batch that has a producer id but no epoch. Kafka accepts such batches in any order, as long as it has seen no
 * real epoch from that producer.
 */
const NO_EPOCH = -1;
/** The value of `transactionFirstOffset` while no transaction is open. */
export const NO_OFFSET = -1;

/**
 * The most sequence numbers that a producer may skip after its batches were lost with a WAL. It is half of all sequence numbers. They wrap
 * around, so a greater distance means an old batch.
 */
const MAX_LOST_SEQUENCES = 2 ** 30;

/** A copy of what a partition remembers about one producer, in the form in which a checkpoint stores it. */
export interface ProducerSnapshot {
  readonly producerId: number;
  readonly epoch: number;
  /** The coordinator epoch of the newest marker, or -1 before the first. */
  readonly coordinatorEpoch: number;
  /** First offset of the open transaction; NO_OFFSET when none is open. */
  readonly transactionFirstOffset: number;
  readonly lastUsedMs: number;
  /** The max timestamp of the newest batch or marker. DescribeProducers returns it. */
  readonly lastTimestampMs: number;
  /** The producer's last batches, oldest first. There are at most five. */
  readonly batches: readonly RememberedBatch[];
}

/** A batch that has a producer id. `baseSequence` is NO_SEQUENCE if a coordinator has written it, and not a client. */
export interface ProducedBatch {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly isTransactional: boolean;
}

export type SequenceVerdict =
  | { readonly kind: "next" }
  | { readonly kind: "duplicate"; readonly baseOffset: number; readonly lastOffset: number; readonly maxTimestampMs: number }
  | { readonly kind: "out-of-order" }
  | { readonly kind: "stale-epoch" }
  /** The batch is not part of a verified transaction, or it is not transactional while the producer's transaction is open. */
  | { readonly kind: "invalid-transaction-state" };

const NEXT: SequenceVerdict = { kind: "next" };
const OUT_OF_ORDER: SequenceVerdict = { kind: "out-of-order" };
const STALE_EPOCH: SequenceVerdict = { kind: "stale-epoch" };
const INVALID_TRANSACTION_STATE: SequenceVerdict = { kind: "invalid-transaction-state" };

/** Returns how far the sequence number `last` is ahead of `first`. Sequence numbers wrap from 2^31 - 1 to 0. */
function sequenceDistance(first: number, last: number): number {
  return last >= first ? last - first : last + 0x80000000 - first;
}

export class ProducerState {
  readonly #table = new ProducerTable();
  #gapEndOffset = 0;

  get size(): number {
    return this.#table.size;
  }

  /** The number of remembered batches of all producers. */
  get batchCount(): number {
    return this.#table.batchCount;
  }

  /** Charges the producer entries to a broker's memory budget. Without an argument, it releases the charge. */
  chargeTo(memory?: ProducerMemory): void {
    this.#table.chargeTo(memory);
  }

  /**
   * Returns the producers' entries, in order of their creation. Each iteration reads the live state, so it must end before that state
   * changes.
   */
  entries(): Iterable<ProducerSnapshot> {
    return { [Symbol.iterator]: () => iterate(this.#table) };
  }

  /** Returns a snapshot of all producer entries. Unlike the live state, it can safely be read over several event-loop iterations. */
  copyEntries(): { readonly length: number; get(index: number): ProducerSnapshot } {
    const table = this.#table.copy();
    return { length: table.size, get: (row) => toSnapshot(table, row) };
  }

  /** Returns a copy of the producer's entry. That allocates an object, which the getters of single fields below avoid. */
  get(producerId: number): ProducerSnapshot | undefined {
    const row = this.#table.find(producerId);
    return row === NO_ROW ? undefined : toSnapshot(this.#table, row);
  }

  getEpoch(producerId: number): number | undefined {
    const row = this.#table.find(producerId);
    return row === NO_ROW ? undefined : this.#table.getEpoch(row);
  }

  /** Returns the coordinator epoch of the producer's newest marker, or -1. */
  getCoordinatorEpoch(producerId: number): number {
    const row = this.#table.find(producerId);
    return row === NO_ROW ? -1 : this.#table.getCoordinatorEpoch(row);
  }

  /** Returns NO_OFFSET if the producer has no open transaction. */
  getTransactionFirstOffset(producerId: number): number {
    const row = this.#table.find(producerId);
    return row === NO_ROW ? NO_OFFSET : this.#table.getTransactionFirstOffset(row);
  }

  /** Returns the last sequence of the producer's last batch under this epoch, or NO_SEQUENCE. */
  getLastSequence(producerId: number, epoch: number): number {
    const table = this.#table;
    const row = table.find(producerId);
    return row === NO_ROW || table.getEpoch(row) !== epoch || table.countBatches(row) === 0 ? NO_SEQUENCE : table.getLastSequence(row);
  }

  /** Records a gap of skipped offsets that ends at `endOffset`. Batches below it may have been lost with a WAL (`offset-gap.ts`). */
  noteGap(endOffset: number): void {
    this.#gapEndOffset = Math.max(this.#gapEndOffset, endOffset);
  }

  /** The end of the newest range of offsets that the log has skipped after a lost WAL, or 0 if none is known. */
  get gapEndOffset(): number {
    return this.#gapEndOffset;
  }

  /** Returns whether it is certain which sequence number the producer must send next. */
  knowsSequence(producerId: number): boolean {
    const row = this.#table.find(producerId);
    return row !== NO_ROW && !this.#isBeforeGap(row);
  }

  #isBeforeGap(row: number): boolean {
    return this.#gapEndOffset > 0 && this.#table.countBatches(row) > 0 && this.#table.getLastOffset(row) < this.#gapEndOffset;
  }

  /**
   * Returns whether the batch's sequence gap can be explained by acknowledged batches that were lost with a WAL. The producer cannot send
   * those again, so the gap must be accepted.
   */
  #skipsLostBatches(row: number, { producerEpoch, baseSequence }: ProducedBatch): boolean {
    if (!this.#isBeforeGap(row)) return false;
    const distance = sequenceDistance(this.#table.getLastSequence(row), baseSequence);
    return producerEpoch > this.#table.getEpoch(row) || (distance > 0 && distance < MAX_LOST_SEQUENCES);
  }

  /** Returns whether the producer's transaction is open here under this epoch. */
  hasOpenTransaction(producerId: number, epoch: number): boolean {
    return this.getTransactionFirstOffset(producerId) !== NO_OFFSET && this.getEpoch(producerId) === epoch;
  }

  /**
   * Decides whether the batch may be appended. The checks follow Kafka's order (UnifiedLog.analyzeAndValidateProducerState,
   * ProducerAppendInfo): duplicate, verification of a transaction's first batch, epoch, sequence, transaction.
   * Sequence numbers must be in 0..2^31-1, and `producerId` must be a non-negative safe integer. `guard` is the request's verification
   * guard (KIP-890). No guard is needed if `mustVerify` is false.
   */
  check(batch: ProducedBatch, guard: number = NO_GUARD, verification?: Verification, mustVerify = true): SequenceVerdict {
    const { producerEpoch: epoch, isTransactional } = batch;
    const isFromClient = batch.baseSequence !== NO_SEQUENCE;
    const table = this.#table;
    const row = table.find(batch.producerId);
    const knownEpoch = row === NO_ROW ? NO_EPOCH : table.getEpoch(row);
    if (row !== NO_ROW && isFromClient && knownEpoch === epoch && table.mayHaveBatch(row, batch.baseSequence)) {
      const duplicate = findDuplicate(table.listBatches(row), batch);
      if (duplicate !== undefined) return duplicate;
    }
    if (epoch < knownEpoch) return STALE_EPOCH;
    const isOpen = row !== NO_ROW && table.getTransactionFirstOffset(row) !== NO_OFFSET;
    if (isTransactional && mustVerify && !(isOpen && knownEpoch === epoch)) {
      if (guard === NO_GUARD || verification?.guard !== guard) return INVALID_TRANSACTION_STATE;
    }
    const predecessor = row !== NO_ROW && this.#skipsLostBatches(row, batch) ? NO_ROW : row;
    if (isFromClient && !this.#isInSequence(predecessor, epoch, batch.baseSequence, verification)) return OUT_OF_ORDER;
    return isOpen && !isTransactional ? INVALID_TRANSACTION_STATE : NEXT;
  }

  /**
   * Returns whether a batch has the producer's next sequence number, like Kafka's ProducerAppendInfo.checkSequence. A producer that is
   * known only from a transaction marker must begin at 0, as after a new epoch.
   */
  #isInSequence(row: number, epoch: number, firstSequence: number, verification: Verification | undefined): boolean {
    const table = this.#table;
    const hasBatch = row !== NO_ROW && table.countBatches(row) > 0;
    if (verification !== undefined) {
      // With an epoch for each transaction (KIP-890), sequences restart at 0. So a producer's first batch here must have sequence 0.
      if (verification.supportsEpochBump && !hasBatch && firstSequence !== 0) return false;
      // A batch with a lower sequence is still being verified, and this batch must not overtake it.
      if (firstSequence > verification.lowestSequence) return false;
    }
    if (row === NO_ROW || table.getEpoch(row) === NO_EPOCH) return true;
    if (epoch !== table.getEpoch(row) || !hasBatch) return firstSequence === 0;
    return firstSequence === addToSequence(table.getLastSequence(row), 1);
  }

  /**
   * Remembers an appended batch and its sequence numbers. Returns true if the producer was not known before. Its new entry is then charged
   * to the application `owner`.
   */
  record(producerId: number, epoch: number, batch: RememberedBatch, nowMs: number, owner?: StateOwner): boolean {
    const { size } = this.#table;
    this.#table.addBatch(this.#use(producerId, epoch, batch.maxTimestampMs, nowMs, owner), batch);
    return this.#table.size > size;
  }

  /**
   * Records a write of the producer that has no sequence numbers, such as a transaction marker. A new epoch clears the producer's
   * remembered batches.
   */
  touch(producerId: number, epoch: number, timestampMs: number, nowMs: number): void {
    this.#use(producerId, epoch, timestampMs, nowMs);
  }

  #use(producerId: number, epoch: number, timestampMs: number, nowMs: number, owner?: StateOwner): number {
    const found = this.#table.find(producerId);
    const row = found === NO_ROW ? this.#table.add(producerId, epoch, owner) : found;
    this.#table.noteUse(row, epoch, timestampMs, nowMs);
    return row;
  }

  /** Opens a transaction of a known producer, unless one is open. Returns whether it did. */
  beginTransaction(producerId: number, firstOffset: number): boolean {
    const row = this.#table.find(producerId);
    if (this.#table.getTransactionFirstOffset(row) !== NO_OFFSET) return false;
    this.#table.setTransactionFirstOffset(row, firstOffset);
    return true;
  }

  /** Ends the open transaction of a known producer. Returns the transaction's first offset, or NO_OFFSET if none was open. */
  endTransaction(producerId: number, coordinatorEpoch = this.getCoordinatorEpoch(producerId)): number {
    const row = this.#table.find(producerId);
    const firstOffset = this.#table.getTransactionFirstOffset(row);
    this.#table.setTransactionFirstOffset(row, NO_OFFSET);
    this.#table.setCoordinatorEpoch(row, coordinatorEpoch);
    return firstOffset;
  }

  /** Lists the producers with an open transaction. */
  listOpen(): ProducerSnapshot[] {
    const table = this.#table;
    const open: ProducerSnapshot[] = [];
    for (let row = 0; row < table.size; row++) if (table.getTransactionFirstOffset(row) !== NO_OFFSET) open.push(toSnapshot(table, row));
    return open;
  }

  /** Puts back an entry from a checkpoint. */
  restore(snapshot: ProducerSnapshot): void {
    const table = this.#table;
    const row = this.#use(snapshot.producerId, snapshot.epoch, snapshot.lastTimestampMs, snapshot.lastUsedMs);
    table.clearBatches(row);
    for (const batch of snapshot.batches) table.addBatch(row, batch);
    table.setCoordinatorEpoch(row, snapshot.coordinatorEpoch);
    table.setTransactionFirstOffset(row, snapshot.transactionFirstOffset);
  }

  /**
   * Resets the producer state at the offset at which a topic was forked from its source. Only producers with an open transaction are kept,
   * without their batches.
   */
  leaveSource(): void {
    const table = this.#table;
    this.#forget(() => true);
    for (let row = 0; row < table.size; row++) {
      table.clearBatches(row);
      table.setCoordinatorEpoch(row, -1);
    }
  }

  /**
   * Forgets expired producers, and returns their number. A producer must have been idle for `expirationMs` by the wall clock, and also for
   * `idleMinutes` as counted by this broker's timer since it opened the log.
   */
  expire(nowMs: number, expirationMs: number, idleMinutes = 0): number {
    const table = this.#table;
    return this.#forget((row) => nowMs - table.getLastUsedMs(row) >= expirationMs && table.getIdleMinutes(row) >= idleMinutes);
  }

  /**
   * Forgets the producers that belong to an application for which `isChosen` is true, and that have been idle for `idleMinutes` on this
   * broker. Returns their number.
   */
  forgetIdle(idleMinutes: number, isChosen: (owner: StateOwner) => boolean): number {
    const table = this.#table;
    return this.#forget((row) => table.getIdleMinutes(row) >= idleMinutes && isChosen(table.getOwner(row)));
  }

  #forget(isDue: (row: number) => boolean): number {
    return this.#table.retain((row) => this.#table.getTransactionFirstOffset(row) !== NO_OFFSET || !isDue(row));
  }
}

function* iterate(table: ProducerTable): Generator<ProducerSnapshot, void> {
  for (let row = 0; row < table.size; row++) yield toSnapshot(table, row);
}

function toSnapshot(table: ProducerTable, row: number): ProducerSnapshot {
  return {
    producerId: table.getProducerId(row),
    epoch: table.getEpoch(row),
    coordinatorEpoch: table.getCoordinatorEpoch(row),
    transactionFirstOffset: table.getTransactionFirstOffset(row),
    lastUsedMs: table.getLastUsedMs(row),
    lastTimestampMs: table.getLastTimestampMs(row),
    batches: table.listBatches(row),
  };
}

function findDuplicate(batches: readonly RememberedBatch[], { baseSequence, lastSequence }: ProducedBatch): SequenceVerdict | undefined {
  const first = batches.findLast((batch) => batch.firstSequence === baseSequence && batch.lastSequence === lastSequence);
  if (first === undefined) return undefined;
  const { lastOffset, maxTimestampMs } = first;
  return { kind: "duplicate", baseOffset: lastOffset - sequenceDistance(baseSequence, lastSequence), lastOffset, maxTimestampMs };
}
