/**
 * Appends changes to one partition of __share_group_state. Every acknowledgement of a share consumer causes such a change, so changes are
 * batched. The changes of one share-partition are merged into one record.
 *
 * If no batch is in flight, the changes are appended right after the current request has been handled. They then share the WAL commit of
 * this event-loop iteration. While a batch is in flight, the next one is appended at the end of the iteration.
 *
 * Invariant: initialisations, updates and removals are appended in the order in which they were applied in memory.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { StateRecord, StateRecords } from "../../coordinator/log-rewrite.ts";
import { type PendingAnswer, PendingAnswers, type WaitFailure } from "../../coordinator/pending-answers.ts";
import { buildPlainBatch, inBatches } from "../../coordinator/plain-batch.ts";
import type { ShardLog } from "../../coordinator/shard-log.ts";
import type { StateRange } from "../../coordinator/share-state-port.ts";
import type { TimerQueue } from "../../coordinator/timer-queue.ts";
import type { CheckedBatch } from "../../partition/batch/batch-validation.ts";
import { encodeSnapshot, encodeTombstone, encodeUpdate, RANGE_BYTES } from "./state-records.ts";
import type { StoredState } from "./stored-state.ts";

export interface StateWriterOptions {
  readonly clock: Clock;
  readonly timers: TimerQueue;
  readonly crc32c: Crc32c;
  /** The maximum time for which a response waits for the WAL. */
  readonly writeTimeoutMs: number;
  /** Returns the size of the largest batch that the topic accepts now. */
  maxBatchBytes(): number;
}

interface Update {
  readonly ranges: StateRange[];
  isHolderNew: boolean;
}

const MAX_RECORD_RANGES = 2_000;
/** The size of a share-partition's snapshot record, without its offset ranges and its group id. */
const SNAPSHOT_BYTES = 110;
/**
 * Writes of share state are rejected while this many batches are not durable yet. Partition leaders retry a write that has timed out, and
 * those retries must not pile up in memory while the WAL is full.
 */
const MAX_PENDING_BATCHES = 4_096;

export class StateWriter implements StateRecords<StateRecord> {
  readonly #options: StateWriterOptions;
  readonly #log: ShardLog;
  readonly #states: ReadonlyMap<string, StoredState>;
  readonly #answers: PendingAnswers;
  #records: StateRecord[] = [];
  /** The updates that are not encoded yet. They are appended after `#records`. */
  readonly #updates = new Map<StoredState, Update>();
  #answer: PendingAnswer<"done"> | undefined;

  constructor(options: StateWriterOptions, log: ShardLog, states: ReadonlyMap<string, StoredState>) {
    this.#options = options;
    this.#log = log;
    this.#states = states;
    this.#answers = new PendingAnswers(options.timers, options.writeTimeoutMs);
  }

  get isBackedUp(): boolean {
    return this.#log.pendingCount >= MAX_PENDING_BATCHES;
  }

  /** Adds the snapshot of a new state. */
  addSnapshot(state: StoredState): void {
    this.#encodeUpdates();
    this.#records.push(encodeSnapshot(state, [], this.#options.clock.latestWallMs()));
  }

  addTombstone(state: StoredState): void {
    this.#encodeUpdates();
    this.#records.push(encodeTombstone(state));
  }

  addUpdate(state: StoredState, ranges: readonly StateRange[], isHolderNew: boolean): void {
    const update = this.#updates.get(state);
    if (update === undefined) {
      this.#updates.set(state, { ranges: ranges.slice(), isHolderNew });
      return;
    }
    for (const range of ranges) update.ranges.push(range);
    update.isHolderNew ||= isHolderNew;
  }

  /** Resolves when all changes that were added so far are durable. */
  commit(): Promise<"done" | WaitFailure> {
    if (this.#answer !== undefined) return this.#answer.promise;
    this.#answer = this.#answers.create<"done">();
    if (this.#log.pendingCount === 0) void Promise.resolve().then(this.#flush);
    else {
      this.#options.clock.defer(this.#flush);
      this.#log.whenDurable(this.#flush);
    }
    return this.#answer.promise;
  }

  readonly #flush = (): void => {
    const answer = this.#answer;
    if (answer === undefined) return;
    this.#answer = undefined;
    this.#encodeUpdates();
    const records = this.#records;
    this.#records = [];
    const done = (): void => answer.resolve("done");
    if (records.length === 0) this.#log.whenDurable(done);
    else this.#log.append(this.#toBatches(records), done);
  };

  #encodeUpdates(): void {
    if (this.#updates.size === 0) return;
    const most = this.#getRecordRanges();
    for (const [state, update] of this.#updates) {
      const ranges = update.ranges.filter(({ lastOffset }) => lastOffset >= state.ranges.startOffset);
      this.#records.push(encodeUpdate(state, ranges.slice(0, most), update.isHolderNew));
      for (let at = most; at < ranges.length; at += most) this.#records.push(encodeUpdate(state, ranges.slice(at, at + most), false));
    }
    this.#updates.clear();
  }

  #getRecordRanges(): number {
    return Math.max(1, Math.min(MAX_RECORD_RANGES, Math.floor(this.#options.maxBatchBytes() / 2 / RANGE_BYTES)));
  }

  #toBatches(records: readonly StateRecord[]): CheckedBatch[] {
    const { clock, crc32c, maxBatchBytes } = this.#options;
    return Array.from(inBatches(records, maxBatchBytes()), (together) => buildPlainBatch(together, clock.latestWallMs(), crc32c));
  }

  close(): void {
    this.#answers.close();
  }

  // --- compaction, which appends the whole state again (`coordinator/log-rewrite.ts`) ---

  estimateBytes(): number {
    let bytes = 0;
    for (const { key, ranges } of this.#states.values()) bytes += SNAPSHOT_BYTES + key.groupId.length + ranges.length * RANGE_BYTES;
    return bytes;
  }

  *records(): Generator<StateRecord, void> {
    for (const [name, state] of [...this.#states]) {
      const isCurrent = (): boolean => this.#states.get(name) === state;
      if (!isCurrent()) continue;
      const most = this.#getRecordRanges();
      const ranges = state.ranges.list();
      state.snapshotEpoch = (state.snapshotEpoch + 1) | 0;
      yield encodeSnapshot(state, ranges.slice(0, most), this.#options.clock.latestWallMs());
      // Ranges that do not fit into the snapshot follow as update records. `ranges` is a copy, and may be outdated by the time they are
      // written. That is harmless, because loading merges all records, and an offset's newer state wins whatever the order.
      for (let at = most; at < ranges.length && isCurrent(); at += most) yield encodeUpdate(state, ranges.slice(at, at + most), false);
    }
  }

  /**
   * Builds the batches that compaction appends. The caller appends them without yielding. Pending changes are flushed first, because they
   * may be older than these records, and so must not follow them in the log.
   */
  build(records: readonly StateRecord[]): readonly CheckedBatch[] {
    this.#flush();
    return this.#toBatches(records);
  }
}
