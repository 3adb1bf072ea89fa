/**
 * One transactional id as the coordinator knows it: producer id, epoch, and the state of its transaction (KIP-98, KIP-360, KIP-890). No IO,
 * no clock.
 *
 *     Empty ----add partitions----> Ongoing ----end---> PrepareCommit --markers written--> CompleteCommit
 *       ^                             ^   \---end, time up, fenced--> PrepareAbort --> CompleteAbort
 *       |                             |                                    ^                 |
 *       |                             +------------ add partitions --------|-----------------+ (also from CompleteCommit)
 *       +--- init producer id --------(from Empty and both Complete states)|
 *                     Empty, CompleteX --abort of nothing (version 2)------+
 *     Empty, CompleteX --not used for long--> Dead (gone)
 *
 * A change has two steps: `prepare...` computes the next state and blocks other changes. `complete` applies that state once it is durable.
 * Fields that a preparation does not name keep their values, and `previousProducerId` becomes the former producer id, as in Kafka's
 * TransactionMetadata of 4.4.
 *
 * There is one exception: partitions may be added while another change is pending, if that change has already been appended to the log
 * (`takesAddition`). Both records go to the same partition, so a coordinator that loads the second also loads the first.
 *
 * Invariants: changes complete in the order in which they were prepared. The epoch of a producer id never decreases. No client is assigned
 * epoch 32,767, so every client can be fenced.
 */

import { assert } from "../base/assert.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import { type StateOwner, UNKNOWN_OWNER } from "../flow/state/state-owners.ts";
import type { TRANSACTION_STATES } from "../protocol/transaction-states.ts";

/**
 * The level of the feature "transaction.version". 0 is the classic protocol, and 1 adds the newer record format. With 2, the producer epoch
 * is bumped with each transaction (KIP-890).
 */
export type TransactionVersion = 0 | 1 | 2;

export const NO_PRODUCER_ID = -1;
export const NO_EPOCH = -1;
export const MAX_EPOCH = 32_767;
/** The value for "no timeout", for a transaction that an external coordinator ends (KIP-939). */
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
  // Kafka has this state only on the way to PrepareAbort. It is never written to the log, and never occurs here.
  PrepareEpochFence: [],
};

export interface TransactionFields {
  readonly state: TransactionState;
  readonly producerId: number;
  readonly previousProducerId: number;
  /** The next producer id, which is allocated if the epochs run out while a transaction ends. Otherwise -1. */
  readonly nextProducerId: number;
  readonly producerEpoch: number;
  /** The epoch before the last bump, by which a retried request is recognized. It is not stored, so it is -1 after a load. */
  readonly lastProducerEpoch: number;
  readonly timeoutMs: number;
  /** The transaction's partitions, by `partitionKey`. While markers are being written, only those that still lack one. */
  readonly partitions: ReadonlyMap<string, TopicPartition>;
  /**
   * The partitions of the producer's previous transaction, which this one will probably use too. It is set only in the state Ongoing. The
   * Ongoing record in __transaction_state lists them in advance, so this transaction can add them without another write (decision 0049). A
   * coordinator that loads this record cannot tell them from `partitions`. It then sends them a marker too, which is harmless.
   */
  readonly expected?: ReadonlyMap<string, TopicPartition> | undefined;
  /** The wall-clock start of the transaction, or -1 if none has begun since the id was initialised. */
  readonly startTimestampMs: number;
  readonly lastUpdateTimestampMs: number;
  /** The transaction version of the client that made the last change. */
  readonly clientVersion: TransactionVersion;
}

/**
 * How far ahead of the clock a transactional id's timestamp may be set. Its timestamps should never decrease, and each commit needs a later
 * one than the commit before, because the timestamp identifies the commit. So a timestamp may have to run ahead of the clock. If the clock
 * is set back by more than this limit, the timestamps do decrease.
 */
const MAX_AHEAD_MS = 10_000;
/**
 * To save writes, a transaction's record lists the previous transaction's partitions in advance (`expected`). That is skipped if there are
 * more than this many, to bound memory and record size.
 */
const MAX_EXPECTED = 1_000;
const NO_PARTITIONS: ReadonlyMap<string, TopicPartition> = new Map();

export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}/${partition}`;
}

/** Returns whether a transaction's record in the coordinator's log already lists all partitions in `asked`. */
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

/** Returns the initial state of a new transactional id. */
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
  /** The next producer id if the epochs are exhausted, and otherwise NO_PRODUCER_ID. */
  readonly nextProducerId: number;
  readonly nowMs: number;
  /** True for the abort of a transaction without partitions, which version 2 allows in order to bump the epoch. */
  readonly hasNoPartitions: boolean;
  /**
   * True if the coordinator itself ends the transaction, and fences the producer by bumping its epoch. With transaction version 2, the
   * epoch is bumped either way.
   */
  readonly isFence: boolean;
}

export class TransactionEntry {
  readonly transactionalId: string;
  /** The client application that has created the transactional id, and is charged for its memory. */
  readonly owner: StateOwner;
  #fields: TransactionFields;
  /** The prepared changes, the oldest first. The first `#givenCount` of them have been appended to the log. */
  readonly #pending: TransactionFields[] = [];
  #givenCount = 0;
  #beginCount: number;
  #lastPartitions: ReadonlyMap<string, TopicPartition> | undefined;

  constructor(transactionalId: string, fields: TransactionFields, owner = UNKNOWN_OWNER, beginCount = 0) {
    this.transactionalId = transactionalId;
    this.owner = owner;
    this.#beginCount = beginCount;
    this.#fields = fields;
  }

  get fields(): TransactionFields {
    return this.#fields;
  }

  get isPending(): boolean {
    return this.#pending.length > 0;
  }

  /** The state after all pending changes are durable. */
  get latest(): TransactionFields {
    return this.#pending.at(-1) ?? this.#fields;
  }

  /** True if a change has been appended to the log and is not durable yet. */
  get isBeingWritten(): boolean {
    return this.#givenCount > 0;
  }

  /**
   * True if partitions may be added to a transaction now. That is so in two cases:
   * - No change of state is pending.
   * - All pending changes have been appended to the log, and the last one leads to Ongoing, CompleteCommit or CompleteAbort. A change to a
   *   Complete state is appended only when all markers are durable, so no partition is added while markers are being written.
   */
  get takesAddition(): boolean {
    if (!this.isPending) return true;
    const { state } = this.latest;
    return this.#givenCount === this.#pending.length && (state === "Ongoing" || state === "CompleteCommit" || state === "CompleteAbort");
  }

  /** The number of transactions that have begun since the id was loaded. */
  get beginCount(): number {
    return this.#beginCount;
  }

  get isEpochExhausted(): boolean {
    return isEpochExhausted(this.#fields.producerEpoch);
  }

  /**
   * Prepares the epoch bump of InitProducerId. `repeats` is true for the retry of a request whose response was lost, which keeps the epoch.
   */
  prepareInit(timeoutMs: number, expectedEpoch: number | undefined, repeats: boolean, nowMs: number): TransactionFields {
    const { producerEpoch, lastProducerEpoch } = this.#fields;
    assert(!this.isEpochExhausted, "a producer id whose epochs are used up gets no further one");
    const epochs = repeats
      ? { producerEpoch, lastProducerEpoch }
      : { producerEpoch: producerEpoch + 1, lastProducerEpoch: expectedEpoch === undefined ? NO_EPOCH : producerEpoch };
    return this.#prepare({ ...epochs, state: "Empty", timeoutMs, ...this.#nothingBegun(nowMs) });
  }

  /** Prepares the change to a new producer id, because the epochs of the current one are exhausted. */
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
      // To save writes, the transaction's record lists the previous transaction's partitions in advance. That is done only with transaction
      // version 2. With earlier versions, recovery from a lost WAL (`transaction-history.ts`) counts markers, and expects one in each
      // listed partition.
      expected: clientVersion === 2 ? this.#lastPartitions : undefined,
      startTimestampMs: state === "Ongoing" ? startTimestampMs : nowMs,
      lastUpdateTimestampMs: nowMs,
      clientVersion,
    });
  }

  /** Adds partitions to the ongoing transaction without a write, because its durable record already lists them. */
  takeExpected(added: readonly TopicPartition[]): void {
    const { state, partitions } = this.#fields;
    assert(!this.isPending && state === "Ongoing" && listsAll(this.#fields, added), "the log has these partitions");
    this.#fields = { ...this.#fields, partitions: withPartitions(partitions, added) };
  }

  /** Forgets the previous transaction's partitions, so that the next record does not list them. */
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

  /** Prepares the state that follows when every partition has its marker. */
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

  /** Prepares the removal of the transactional id, whose tombstone is about to be written. */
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

  /** Notes that the newest prepared change has been appended to the log. */
  noteGiven(): void {
    this.#givenCount++;
    assert(this.#givenCount === this.#pending.length, "changes are given to the log in order");
  }

  /** Applies the oldest prepared change, which is now durable. */
  complete(next: TransactionFields): void {
    assert(this.#pending.shift() === next && next.state !== "Dead", "what completes is what was prepared");
    this.#fields = next;
    this.#givenCount = Math.max(0, this.#givenCount - 1);
  }

  /** Discards the newest prepared change, because it cannot be stored. */
  giveUp(): void {
    assert(this.#pending.length > this.#givenCount, "something was prepared");
    this.#pending.pop();
  }

  /** Removes the partitions whose markers have been written. */
  removePartitions(done: readonly TopicPartition[]): void {
    const { state } = this.#fields;
    assert(state === "PrepareCommit" || state === "PrepareAbort", "markers are written while a transaction ends");
    const partitions = new Map(this.#fields.partitions);
    for (const partition of done) partitions.delete(partitionKey(partition));
    this.#fields = { ...this.#fields, partitions };
  }
}
