/**
 * One transactional id as the coordinator knows it: producer id, epoch, and the state of its transaction (KIP-98, KIP-360, KIP-890). No IO, no clock.
 *
 *     Empty ----add partitions----> Ongoing ----end---> PrepareCommit --markers written--> CompleteCommit
 *       ^                             ^   \---end, time up, fenced--> PrepareAbort --> CompleteAbort
 *       |                             |                                    ^                 |
 *       |                             +------------ add partitions --------|-----------------+ (also from CompleteCommit)
 *       +--- init producer id --------(from Empty and both Complete states)|
 *                     Empty, CompleteX --abort of nothing (version 2)------+
 *     Empty, CompleteX --not used for long--> Dead (gone)
 *
 * A change has two steps: `prepare...` says what the id will be and blocks other changes; `complete` makes it so, once the log has it. What is not
 * named in a preparation stays as it was, and `previousProducerId` becomes the producer id of before, as in Kafka's TransactionMetadata of 4.4.
 *
 * Only an addition may be prepared while another change is pending, and only if the log has been given that change (`takesAddition`). Both
 * records are in one partition, so whoever finds the second also finds the first.
 *
 * Invariants: changes complete in the order in which they were prepared; an epoch of a producer id never falls; 32,767 is given to no client, so that one can always be fenced.
 */

import { assert } from "../base/assert.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { TRANSACTION_STATES } from "../protocol/transaction-states.ts";

/** 0: classic; 1: classic, records in the newer format; 2: the epoch rises with each transaction (KIP-890). Feature "transaction.version". */
export type TransactionVersion = 0 | 1 | 2;

export const NO_PRODUCER_ID = -1;
export const NO_EPOCH = -1;
export const MAX_EPOCH = 32_767;
/** The timeout of a transaction that another coordinator ends (KIP-939): none. */
export const NO_TIMEOUT_MS = 0x7fff_ffff;

export type TransactionState = (typeof TRANSACTION_STATES)[number];

const PREVIOUS: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  Empty: ["Empty", "CompleteCommit", "CompleteAbort"],
  Ongoing: ["Ongoing", "Empty", "CompleteCommit", "CompleteAbort"],
  PrepareCommit: ["Ongoing"],
  PrepareAbort: ["Ongoing", "Empty", "CompleteCommit", "CompleteAbort"],
  CompleteCommit: ["PrepareCommit"],
  CompleteAbort: ["PrepareAbort"],
  Dead: ["Empty", "CompleteCommit", "CompleteAbort"],
  // Only on the way to PrepareAbort, never on the log and never seen here.
  PrepareEpochFence: [],
};

export interface TransactionFields {
  readonly state: TransactionState;
  readonly producerId: number;
  readonly previousProducerId: number;
  /** The id after this one, chosen when the epochs ran out in the middle of an end; -1 otherwise. */
  readonly nextProducerId: number;
  readonly producerEpoch: number;
  /** Epoch of the last change, to know a repeated request by; -1 after a load: it is not stored. */
  readonly lastProducerEpoch: number;
  readonly timeoutMs: number;
  /** By `partitionKey`. While markers are written: those that still lack one. */
  readonly partitions: ReadonlyMap<string, TopicPartition>;
  /**
   * Only while Ongoing: the partitions of the transaction before. The record in the log lists them too, so this transaction can take them
   * without another write (decision 0049). After a load they count as `partitions`, and get a marker that ends nothing.
   */
  readonly expected?: ReadonlyMap<string, TopicPartition> | undefined;
  /** Wall clock, ms; -1: no transaction since the id was initialised. */
  readonly startTimestampMs: number;
  readonly lastUpdateTimestampMs: number;
  /** What the client that made the last change speaks. */
  readonly clientVersion: TransactionVersion;
}

/** Each commit of an id has a later time than the one before, and is recognized by it. Only a clock that was set back further breaks that. */
const MAX_AHEAD_MS = 10_000;
/** A transaction with more partitions is no forecast for the next one. This bounds the memory and the size of records. */
const MAX_EXPECTED = 1_000;
const NO_PARTITIONS: ReadonlyMap<string, TopicPartition> = new Map();

export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}/${partition}`;
}

/** Whether the record of these fields lists all of these partitions. */
export function listsAll({ partitions, expected }: TransactionFields, asked: readonly TopicPartition[]): boolean {
  return asked.map(partitionKey).every((key) => partitions.has(key) || expected?.has(key) === true);
}

function withPartitions(partitions: ReadonlyMap<string, TopicPartition>, added: readonly TopicPartition[]): Map<string, TopicPartition> {
  const all = new Map(partitions);
  for (const partition of added) all.set(partitionKey(partition), partition);
  return all;
}

export function isEpochExhausted(epoch: number): boolean {
  return epoch >= MAX_EPOCH - 1;
}

/** An id that was never seen before. */
export function newTransactionFields(producerId: number, timeoutMs: number, nowMs: number): TransactionFields {
  return {
    state: "Empty",
    producerId,
    previousProducerId: NO_PRODUCER_ID,
    nextProducerId: NO_PRODUCER_ID,
    producerEpoch: NO_EPOCH,
    lastProducerEpoch: NO_EPOCH,
    timeoutMs,
    partitions: NO_PARTITIONS,
    startTimestampMs: -1,
    lastUpdateTimestampMs: nowMs,
    clientVersion: 0,
  };
}

export interface EndOptions {
  readonly isCommit: boolean;
  readonly clientVersion: TransactionVersion;
  /** Chosen when the epochs are used up; NO_PRODUCER_ID otherwise. */
  readonly nextProducerId: number;
  readonly nowMs: number;
  /** Version 2 aborts what has no partitions too, to get a new epoch. */
  readonly hasNoPartitions: boolean;
  /** The coordinator ends it, and the client that has it is to be fenced. Version 2 raises the epoch anyway. */
  readonly isFence: boolean;
}

export class TransactionEntry {
  readonly transactionalId: string;
  #fields: TransactionFields;
  /** The prepared changes, the oldest first. The log has been given the first `#givenCount` of them. */
  readonly #pending: TransactionFields[] = [];
  #givenCount = 0;
  #beginCount = 0;
  #lastPartitions: ReadonlyMap<string, TopicPartition> | undefined;

  constructor(transactionalId: string, fields: TransactionFields) {
    this.transactionalId = transactionalId;
    this.#fields = fields;
  }

  get fields(): TransactionFields {
    return this.#fields;
  }

  get isPending(): boolean {
    return this.#pending.length > 0;
  }

  /** What the id will be when all pending changes are durable. */
  get latest(): TransactionFields {
    return this.#pending.at(-1) ?? this.#fields;
  }

  /** The log has been given a change that is not durable yet. */
  get isBeingWritten(): boolean {
    return this.#givenCount > 0;
  }

  /** CompleteCommit is prepared with the decision, but is given to the log only when all markers are durable. */
  get takesAddition(): boolean {
    if (!this.isPending) return true;
    const { state } = this.latest;
    return this.#givenCount === this.#pending.length && (state === "Ongoing" || state === "CompleteCommit" || state === "CompleteAbort");
  }

  /** How many transactions have begun since the id was loaded. */
  get beginCount(): number {
    return this.#beginCount;
  }

  get isEpochExhausted(): boolean {
    return isEpochExhausted(this.#fields.producerEpoch);
  }

  /** A producer takes the id over, or goes on: the next epoch. `repeats`: it did so before, and was not told. */
  prepareInit(timeoutMs: number, expectedEpoch: number | undefined, repeats: boolean, nowMs: number): TransactionFields {
    const { producerEpoch, lastProducerEpoch } = this.#fields;
    assert(!this.isEpochExhausted, "a producer id whose epochs are used up gets no further one");
    const epochs = repeats
      ? { producerEpoch, lastProducerEpoch }
      : { producerEpoch: producerEpoch + 1, lastProducerEpoch: expectedEpoch === undefined ? NO_EPOCH : producerEpoch };
    return this.#prepare({ ...epochs, state: "Empty", timeoutMs, ...this.#nothingBegun(nowMs) });
  }

  /** Another producer id, because the epochs of this one are used up. */
  prepareRotation(producerId: number, timeoutMs: number, remembersEpoch: boolean, nowMs: number): TransactionFields {
    const lastProducerEpoch = remembersEpoch ? this.#fields.producerEpoch : NO_EPOCH;
    return this.#prepare({ state: "Empty", producerId, producerEpoch: 0, lastProducerEpoch, timeoutMs, ...this.#nothingBegun(nowMs) });
  }

  #nothingBegun(nowMs: number) {
    return { partitions: NO_PARTITIONS, startTimestampMs: -1, lastUpdateTimestampMs: nowMs };
  }

  prepareAdd(added: readonly TopicPartition[], clientVersion: TransactionVersion, nowMs: number): TransactionFields {
    const { state, startTimestampMs, partitions } = this.latest;
    if (state !== "Ongoing") this.#beginCount++;
    return this.#prepare({
      state: "Ongoing",
      partitions: withPartitions(partitions, added),
      // Before version 2, `transaction-history.ts` counts on a marker in each partition that a record lists.
      expected: clientVersion === 2 ? this.#lastPartitions : undefined,
      startTimestampMs: state === "Ongoing" ? startTimestampMs : nowMs,
      lastUpdateTimestampMs: nowMs,
      clientVersion,
    });
  }

  /** Adds partitions that the durable record lists already. */
  takeExpected(added: readonly TopicPartition[]): void {
    const { state, partitions } = this.#fields;
    assert(!this.isPending && state === "Ongoing" && listsAll(this.#fields, added), "the log has these partitions");
    this.#fields = { ...this.#fields, partitions: withPartitions(partitions, added) };
  }

  /** The next record lists no partitions of an earlier transaction. */
  expectNothing(): void {
    this.#lastPartitions = undefined;
  }

  prepareEnd(options: EndOptions): TransactionFields {
    const { isCommit, clientVersion, nextProducerId, nowMs, hasNoPartitions, isFence } = options;
    const { producerEpoch, lastProducerEpoch, startTimestampMs, partitions } = this.#fields;
    this.#lastPartitions = clientVersion === 2 && !isFence && partitions.size <= MAX_EXPECTED ? partitions : undefined;
    const raised = Math.min(producerEpoch + 1, MAX_EPOCH);
    let epochs = { producerEpoch, lastProducerEpoch };
    if (clientVersion === 2) epochs = { producerEpoch: raised, lastProducerEpoch: producerEpoch };
    else if (isFence) epochs = { producerEpoch: raised, lastProducerEpoch: NO_EPOCH };
    return this.#prepare({
      ...epochs,
      state: isCommit ? "PrepareCommit" : "PrepareAbort",
      nextProducerId,
      startTimestampMs: hasNoPartitions ? nowMs : startTimestampMs,
      lastUpdateTimestampMs: nowMs,
      clientVersion,
    });
  }

  /** What the id will be when every partition has its marker. */
  prepareComplete(nowMs: number): TransactionFields {
    const { state, clientVersion, nextProducerId, producerId, producerEpoch } = this.#fields;
    const isRenewed = clientVersion === 2 && nextProducerId !== NO_PRODUCER_ID;
    return this.#prepare({
      state: state === "PrepareCommit" ? "CompleteCommit" : "CompleteAbort",
      producerId: isRenewed ? nextProducerId : producerId,
      producerEpoch: isRenewed ? 0 : producerEpoch,
      nextProducerId: NO_PRODUCER_ID,
      partitions: NO_PARTITIONS,
      lastUpdateTimestampMs: nowMs,
    });
  }

  /** The id is forgotten; its tombstone is on the way. */
  prepareDead(): void {
    this.#prepare({ state: "Dead", partitions: NO_PARTITIONS });
  }

  #prepare(changes: Partial<TransactionFields> & { readonly state: TransactionState }): TransactionFields {
    const now = this.latest;
    assert(changes.state === "Ongoing" ? this.takesAddition : !this.isPending, "only an addition follows a pending change");
    assert(PREVIOUS[changes.state].includes(now.state), `a transaction does not go from ${now.state} to ${changes.state}`);
    const next = { ...now, previousProducerId: now.producerId, expected: undefined, ...changes };
    const leastMs = now.lastUpdateTimestampMs + (changes.state === "PrepareCommit" ? 1 : 0);
    if (next.lastUpdateTimestampMs > leastMs - MAX_AHEAD_MS) next.lastUpdateTimestampMs = Math.max(next.lastUpdateTimestampMs, leastMs);
    assert(next.producerId >= 0, "a producer id is not negative");
    if (next.producerId !== now.producerId) assert(next.producerEpoch === 0, "a new producer id begins at epoch 0");
    else assert(next.producerEpoch >= now.producerEpoch && next.producerEpoch <= now.producerEpoch + 1, "an epoch stays, or rises by one");
    this.#pending.push(next);
    return next;
  }

  /** The log has been given the newest prepared change. */
  noteGiven(): void {
    this.#givenCount++;
    assert(this.#givenCount === this.#pending.length, "changes are given to the log in order");
  }

  /** The log has what was prepared. */
  complete(next: TransactionFields): void {
    assert(this.#pending.shift() === next && next.state !== "Dead", "what completes is what was prepared");
    this.#fields = next;
    this.#givenCount = Math.max(0, this.#givenCount - 1);
  }

  /** What was prepared cannot be stored: as if nobody had asked. */
  giveUp(): void {
    assert(this.#pending.length > this.#givenCount, "something was prepared");
    this.#pending.pop();
  }

  /** These have their markers. */
  removePartitions(done: readonly TopicPartition[]): void {
    const { state } = this.#fields;
    assert(state === "PrepareCommit" || state === "PrepareAbort", "markers are written while a transaction ends");
    const partitions = new Map(this.#fields.partitions);
    for (const partition of done) partitions.delete(partitionKey(partition));
    this.#fields = { ...this.#fields, partitions };
  }
}
