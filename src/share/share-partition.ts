/**
 * One partition of one share group, at the partition's leader: the in-flight records (the window), their acquisition locks, and the members
 * that wait for records. The object is created by the first fetch. It ends when the log closes, when its stored state is fenced, or when
 * nobody uses it and all its changes are stored. All acquisition locks are dropped when it ends.
 */
import { assert } from "../base/assert.ts";
import { messageOf } from "../base/trouble.ts";
import type { SharePartitionKey, ShareState, ShareStateRefusal, WindowHolder } from "../coordinator/share-state-port.ts";
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import type { FetchWaiter, WaiterPlace } from "../partition/waiters/fetch-waiter.ts";
import { acquire, type Room } from "./acquisition.ts";
import { BatchReader } from "./batch-reader.ts";
import { DeferredRecords } from "./deferred-records.ts";
import { DelayedDelivery } from "./delayed-delivery.ts";
import type { Delivery } from "./delivery.ts";
import { loadState } from "./load-state.ts";
import type { LoadedMemory } from "./loaded-memory.ts";
import type { ShareParts } from "./share-parts.ts";
import type { ShareSettings } from "./share-settings.ts";
import { StateWriter, type WriteResult } from "./state-writer.ts";
import { type Acknowledgement, type AcknowledgeRefusal, AcknowledgeType, type Loss, type Outcome, Window } from "./window.ts";

/**
 * Why a share-partition can no longer be served. "ended" means that the partition has moved or its state was replaced. "unreadable" means
 * that its records could not be read.
 */
export type ShareFailure = "ended" | "gone" | "not-initialized" | "unreadable";
/** The outcome of a member's acknowledgements. "unchanged" means that they changed no state, so nothing was stored. */
export type AcknowledgeResult = WriteResult | AcknowledgeRefusal | "unchanged" | "renewal-disabled";

export interface WaitingMember {
  /**
   * True if the fetch's maximum wait has passed. The fetch then no longer waits for new records, but only for state or records that are
   * already being loaded.
   */
  readonly isOverdue: boolean;
  readonly memberId: string;
  check(first: SharePartition): void;
  /** Makes the fetch stop waiting for records at the monotonic time `dueMs`, if it would otherwise wait longer. */
  shorten(dueMs: number, nowMs: number): void;
  fail(partition: SharePartition, failure: ShareFailure): void;
}

export interface SharePartitionOptions {
  readonly parts: ShareParts;
  readonly timers: TimerQueue;
  readonly memory: LoadedMemory;
  readonly deferredOfBroker: { count: number };
  readonly key: SharePartitionKey;
  readonly log: PartitionLog;
  /** Resolves when the previous instance of this share-partition has finished its last writes. */
  readonly after: Promise<void> | undefined;
  getSettings(): ShareSettings;
  /**
   * Creates the function that counts delivery outcomes for the metrics. It is called only once the stored state is loaded, so that a fetch
   * for a group that does not exist creates no metric series.
   */
  makeCounter(): (what: Outcome | Loss | "malformed", records: number) => void;
  /**
   * Is called when the share-partition is unloaded. `lastWrites` resolves when its last state writes have ended. `isUnused` is true if it
   * is unloaded only because nobody uses it.
   */
  onEnded(lastWrites: Promise<void> | undefined, isUnused: boolean): void;
}

const READ_BYTES = 1024 * 1024;
/**
 * The maximum number of offset ranges that are being written to the dead-letter topic at once. Concurrent ranges of the same batch share
 * one read and one append.
 */
const MAX_OPEN_LETTERS = 1_000;
/**
 * The interval for polling whether a partition that is frozen for a move to another broker serves again. The log sends no notification if
 * the move is abandoned.
 */
const FROZEN_CHECK_MS = 20;

export class SharePartition implements FetchWaiter {
  readonly key: SharePartitionKey;
  readonly log: PartitionLog;
  readonly batches: BatchReader;
  /** The members with a waiting fetch, the longest waiting first. */
  readonly waiting = new Set<WaitingMember>();
  /** This is false so that the log notifies this waiter of every batch that becomes readable, committed or not. */
  readonly isReadCommitted = false;
  /** The reason why the share-partition has ended, or undefined while it is active. */
  failure: ShareFailure | undefined;
  readonly #options: SharePartitionOptions;
  readonly #place: WaiterPlace;
  readonly #life = new AbortController();
  readonly #deferred: DeferredRecords;
  readonly #lockTimer: Timer;
  readonly #frozenTimer: Timer;
  #loaded: { readonly window: Window; readonly writer: StateWriter; readonly delays: DelayedDelivery } | undefined;
  #settings: ShareSettings;
  #sessionCount = 0;
  /**
   * The kinds of log reads that are in progress: "deliver" for members, and "ahead" for delayed delivery. At most one of each runs at a
   * time.
   */
  readonly #reads = new Set<"deliver" | "ahead">();
  #openLetters = 0;
  #isWoken = false;

  constructor(options: SharePartitionOptions) {
    const { timers, log } = options;
    this.#options = options;
    this.key = options.key;
    this.log = log;
    this.batches = new BatchReader(log, options.memory);
    this.#deferred = new DeferredRecords(options.deferredOfBroker);
    this.#settings = options.getSettings();
    this.#lockTimer = timers.create(() => this.#expireLocks());
    this.#frozenTimer = timers.create(() => this.wake());
    this.#place = log.waiters.add(this);
    this.#load().catch(options.parts.onBug);
  }

  /** The in-flight records, or undefined while the state is being loaded. */
  get window(): Window | undefined {
    return this.#loaded?.window;
  }

  /** True while the state or records are being loaded. */
  get isBusy(): boolean {
    return this.#loaded === undefined || this.#reads.size > 0;
  }

  /** Counts one more share session that lists this share-partition. */
  retain(): void {
    this.#sessionCount += 1;
  }

  release(): void {
    this.#sessionCount -= 1;
    this.wake();
  }

  // --- members ---

  /** Returns the offset that a member would acquire next, or undefined if none is available now. */
  findWork(): number | undefined {
    const window = this.#update();
    if (window === undefined) return undefined;
    const offset = window.findDeliverable(0, this.#options.parts.clock.earliestWallMs())?.firstOffset;
    return offset !== undefined && offset < this.batches.endOffset ? offset : undefined;
  }

  /** Acquires records for a member. Call it only after `findWork` has returned an offset, in the same synchronous step. */
  take(memberId: string, room: Room): Delivery | undefined {
    assert(!this.log.isFrozen, "nothing is acquired from a frozen log");
    const { window, writer } = this.#loaded!;
    const { clock } = this.#options.parts;
    const { lockMs, deliveryLimit, isDelayed } = this.#settings;
    const lock = { memberId, deadlineMs: clock.monotonicMs() + lockMs, recordCount: 0 };
    // With delayed delivery, a read loads only one batch, because the next record that becomes due is usually far away in the log.
    const load = (offset: number) => this.#read("deliver", offset, isDelayed ? 0 : READ_BYTES);
    const delivery = acquire({ window, batches: this.batches, deliveryLimit, load }, room, lock, clock.earliestWallMs());
    if (delivery !== undefined) this.#watchLock(lock.deadlineMs);
    writer.flush();
    return delivery;
  }

  /**
   * Applies a member's acknowledgements. That works even while the partition is frozen for a move to another broker. The promise never
   * rejects.
   */
  acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[]): AcknowledgeResult | Promise<AcknowledgeResult> {
    this.#update();
    if (this.failure !== undefined) return "ended";
    if (this.#loaded === undefined) return "not-acquired";
    const { window, writer } = this.#loaded;
    const renews = acknowledgements.some(({ type }) => type === AcknowledgeType.RENEW);
    if (renews && !this.#settings.mayRenew) return "renewal-disabled";
    const deadlineMs = this.#options.parts.clock.monotonicMs() + this.#settings.lockMs;
    const change = window.acknowledge(memberId, acknowledgements, deadlineMs);
    if (typeof change === "string") return change;
    if (renews) this.#watchLock(deadlineMs);
    if (change === 0) return "unchanged";
    const stored = writer.whenStored(change);
    writer.flush();
    return stored;
  }

  /** Releases the records of a member whose share session has ended. */
  abandon(memberId: string): void {
    this.#loaded?.window.abandon(memberId);
    this.#loaded?.writer.flush();
  }

  #watchLock(deadlineMs: number): void {
    if (this.#lockTimer.isStarted && this.#lockTimer.dueMs <= deadlineMs) return;
    this.#lockTimer.start(deadlineMs - this.#options.parts.clock.monotonicMs());
  }

  #expireLocks(): void {
    const { window, writer } = this.#loaded!;
    const nextMs = window.expire(this.#options.parts.clock.monotonicMs());
    if (Number.isFinite(nextMs)) this.#watchLock(nextMs);
    writer.flush();
  }

  // --- reacting to appends and other changes of the log ---

  addBytes(): void {
    if (this.waiting.size > 0) this.wake();
  }

  /** Serves the waiting members in a microtask. */
  wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    Promise.resolve()
      .then(() => this.#serve())
      .catch(this.#options.parts.onBug);
  }

  #serve(): void {
    this.#isWoken = false;
    let hasWork = this.findWork() !== undefined;
    for (const member of this.waiting) {
      if (!hasWork && !member.isOverdue) continue;
      member.check(this);
      hasWork &&= this.findWork() !== undefined;
    }
    if (!hasWork) this.shortenWaitsOfHolders();
    if (this.failure !== undefined || this.#sessionCount > 0) return;
    if (this.#loaded === undefined || (this.#loaded.writer.isIdle && this.#loaded.window.isAtRest)) this.end("ended", true);
  }

  /**
   * Shortens the waiting fetches of members that hold acquired records, if the share-partition is at its limit of in-flight records. A
   * member that prefetches cannot acknowledge its records until its fetch returns, and until then no member can get more. So such a fetch
   * waits only as long as the member has already held its records. That wait doubles with each fetch.
   */
  shortenWaitsOfHolders(): void {
    const { window, waiting } = this;
    if (waiting.size === 0 || window?.isFull(this.batches.endOffset) !== true) return;
    const locks = window.listLocks();
    const nowMs = this.#options.parts.clock.monotonicMs();
    for (const member of waiting) {
      const lock = locks.get(member.memberId);
      if (lock === undefined) continue;
      const heldMs = nowMs - (lock.deadlineMs - this.#settings.lockMs);
      member.shorten(nowMs + Math.max(1, heldMs), nowMs);
    }
  }

  /**
   * Brings the share-partition up to date with the log's state and start offset, and with the group's configs. Returns the in-flight
   * records if members may acquire records now, and otherwise undefined.
   */
  #update(): Window | undefined {
    const { log } = this;
    if (!log.isServing && !this.#options.parts.partitions.isCurrent(log)) this.end("ended");
    if (this.failure !== undefined || this.#loaded === undefined) return undefined;
    const { window, writer, delays } = this.#loaded;
    this.#settings = this.#options.getSettings();
    if (log.isFrozen || !log.isServing) {
      if (!this.#frozenTimer.isStarted) this.#frozenTimer.start(FROZEN_CHECK_MS);
      return undefined;
    }
    this.batches.setIsolation(this.#settings.isReadCommitted);
    window.raiseStart(log.logStartOffset);
    if (!this.#settings.isDelayed) window.admitDue(0);
    else if (this.#sessionCount > 0) delays.advance();
    writer.flush();
    return window;
  }

  #read(purpose: "deliver" | "ahead", offset: number, maxBytes: number): void {
    if (this.#reads.has(purpose)) return;
    this.#reads.add(purpose);
    const { logger, onBug } = this.#options.parts;
    const onLoaded = (): void => {
      this.#reads.delete(purpose);
      this.#serve();
    };
    const onFailed = (error: unknown): void => {
      this.#reads.delete(purpose);
      if (this.failure !== undefined) return;
      if (offset < this.log.logStartOffset || !this.log.isServing) this.wake();
      else {
        logger.warn("share.read-failed", `a share group cannot read a partition: ${messageOf(error)}`, { ...this.#describe(), offset });
        this.log.noteFailedRead(offset);
        for (const member of this.waiting) member.fail(this, "unreadable");
      }
    };
    this.batches.load(offset, maxBytes, this.#life.signal).then(onLoaded, onFailed).catch(onBug);
  }

  // --- the stored state ---

  async #load(): Promise<void> {
    const { parts, key, log, after } = this.#options;
    const holder = { leaderEpoch: log.leaderEpoch, brokerEpoch: parts.getBrokerEpoch() };
    if (after !== undefined) await after;
    const stored = await loadState(parts, { key, holder, log, reset: this.#settings.reset, signal: this.#life.signal });
    if (this.failure !== undefined) return;
    if (typeof stored === "string") return this.end(stored === "unreadable" ? stored : failureOf(stored));
    this.#open(stored, holder);
    this.#onStored();
  }

  #open(stored: ShareState, holder: WindowHolder): void {
    const { parts, timers, key, makeCounter } = this.#options;
    const count = makeCounter();
    const getRules = () => this.#settings;
    const host = {
      get rules() {
        return getRules();
      },
      hasDeadLetters: () => parts.deadLetters.isEnabled(key.groupId),
      count,
    };
    const window = new Window(host, this.#deferred, stored);
    const version = { stateEpoch: stored.stateEpoch, createdMs: stored.createdMs };
    const writer = new StateWriter({
      parts,
      timers,
      window,
      write: (change) => parts.state.write(key, holder, version, change),
      onStored: () => this.#onStored(),
      onRefused: (refusal) => this.end(refusal === "gone" ? refusal : "ended"),
    });
    const delays = new DelayedDelivery({
      parts,
      timers,
      window,
      deferred: this.#deferred,
      batches: this.batches,
      signal: this.#life.signal,
      load: (offset) => this.#read("ahead", offset, READ_BYTES),
      wake: () => this.wake(),
      onMalformed: (records, reason) => {
        count("malformed", records);
        if (reason !== undefined)
          parts.logger.warn("share.read-failed", `a share group cannot read a partition: ${reason}`, this.#describe());
      },
    });
    this.#loaded = { window, writer, delays };
  }

  #onStored(): void {
    this.batches.dropBelow(this.#loaded!.window.startOffset);
    this.#sendLetters();
    this.wake();
  }

  #sendLetters(): void {
    const { window, writer } = this.#loaded!;
    const { deadLetters, onBug } = this.#options.parts;
    while (this.#openLetters < MAX_OPEN_LETTERS) {
      const letter = window.takeDeadLetter();
      if (letter === undefined) return;
      this.#openLetters += 1;
      const onSent = (result: string): void => {
        this.#openLetters -= 1;
        if (result === "aborted" || this.failure !== undefined) return;
        window.finishDeadLetter(letter.range);
        writer.flush();
        this.#sendLetters();
      };
      deadLetters.send(this.key, letter.range, letter.cause, this.#life.signal).then(onSent).catch(onBug);
    }
  }

  end(failure: ShareFailure, isUnused = false): void {
    if (this.failure !== undefined) return;
    this.failure = failure;
    this.#life.abort();
    this.log.waiters.remove(this.#place);
    this.#lockTimer.cancel();
    this.#frozenTimer.cancel();
    this.#loaded?.delays.close();
    // Close the state writer first, and only then drop the records that wait for delayed delivery. Otherwise the writer's last write would
    // move the start offset past those records, and they would never be delivered.
    const lastWrites = this.#loaded === undefined ? this.#options.after : this.#loaded.writer.close();
    this.#options.onEnded(lastWrites, isUnused);
    this.#deferred.dropBelow(Number.POSITIVE_INFINITY);
    this.batches.dropBelow(Number.POSITIVE_INFINITY);
    for (const member of this.waiting) member.fail(this, failure);
  }

  #describe() {
    const { groupId: group, topicId, partition } = this.key;
    return { group, topicId, partition };
  }
}

function failureOf(refusal: ShareStateRefusal): ShareFailure {
  return refusal === "gone" || refusal === "not-initialized" ? refusal : "ended";
}
