/**
 * A coordinator's access to one partition of its internal topic. It reads the partition once, at load time. After that it appends batches
 * and reports when they are durable. No other file of the coordinator module uses the storage layer.
 *
 * Invariants
 * - Batches are appended in the order given, even if some had to wait for room in the WAL.
 * - An append's `done` callback runs when its batch and all earlier ones are durable. No callback runs after `close` or `onLost`.
 *
 * The queue of batches that wait for room is unbounded. Each batch comes from a request, or from one change of a group's state. A batch
 * stays queued even if its request times out. So a caller with many requests must stop appending while `isOverdue` returns true.
 */
import { messageOf, Trouble } from "../base/trouble.ts";
import type { CheckedBatch } from "../partition/batch/batch-validation.ts";
import { copySlice } from "../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import type { Storage } from "../storage/storage.ts";
import type { Reservation } from "../storage/types.ts";
import { LogSizes } from "./log-sizes.ts";

interface WaitingBatch {
  readonly batch: CheckedBatch;
  readonly done: (() => void) | undefined;
  /** The wall-clock time at which the batch was passed to `append`. */
  readonly givenMs: number;
}

export interface ShardLogOptions {
  readonly log: PartitionLog;
  readonly storage: Storage;
  wallMs(): number;
  /** The precision of the log's size estimates. The default is 64 KiB. */
  readonly sizeStepBytes?: number | undefined;
  /** Is called once, when appends are no longer possible or their outcome is unknown. The coordinator must then unload the partition. */
  readonly onLost: (reason: string) => void;
}

/** The default number of appended bytes between two samples of the log's size. */
const SIZE_STEP_BYTES = 64 * 1024;
/**
 * `isOverdue` returns true once this many batches have waited too long for room in the WAL. Callers then stop appending, which bounds the
 * queue of waiting batches.
 */
export const MAX_OVERDUE_BATCHES = 100;

export class ShardLog {
  readonly log: PartitionLog;
  /** Tracks the log's size in bytes. It counts the batches that were read during the load, and those appended since. */
  readonly sizes: LogSizes;
  readonly #options: ShardLogOptions;
  readonly #waiting: WaitingBatch[] = [];
  readonly #closing = new AbortController();
  /** The callbacks of `whenDurable`, lowest `count` first. Each runs when the number of durable batches has reached its `count`. */
  readonly #durableWaiters: { readonly count: number; readonly callback: () => void }[] = [];
  /** A copy of `#closing.signal.aborted`. Reading that property takes two calls into the runtime, so this field is cheaper. */
  #isClosed = false;
  #isReserving = false;
  /** Resolves when the latest wait for room in the WAL has ended. */
  #reserved: Promise<void> = Promise.resolve();
  #onGrown: () => void = () => {};
  #givenCount = 0;
  #durableCount = 0;

  constructor(options: ShardLogOptions) {
    this.log = options.log;
    this.sizes = new LogSizes(options.sizeStepBytes ?? SIZE_STEP_BYTES);
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The number of batches that are not durable yet. */
  get pendingCount(): number {
    return this.#givenCount - this.#durableCount;
  }

  /** Returns whether at least MAX_OVERDUE_BATCHES batches have waited for room in the WAL for `timeoutMs` or longer. */
  isOverdue(timeoutMs: number): boolean {
    const last = this.#waiting[MAX_OVERDUE_BATCHES - 1];
    return last !== undefined && this.#options.wallMs() - last.givenMs >= timeoutMs;
  }

  append(batches: readonly CheckedBatch[], done: () => void): void {
    if (this.isClosed) return;
    const givenMs = this.#options.wallMs();
    batches.forEach((batch, index) => {
      this.#givenCount += 1;
      this.#waiting.push({ batch, done: index === batches.length - 1 ? done : undefined, givenMs });
    });
    this.#appendWaiting();
  }

  /**
   * Appends a batch that the partition log may reject, for a caller that must handle the rejection in the same synchronous step. The
   * caller's `write` performs the append, and its result is returned. `write` runs when no earlier batch waits for room in the WAL, and
   * there is room for this one.
   * Returns undefined if the log is closed first. Rejects with a Trouble if there will never be room, or if storage has failed.
   */
  async appendInTurn<Outcome>(sizeBytes: number, write: (reservation: Reservation) => Outcome): Promise<Outcome | undefined> {
    const { storage } = this.#options;
    for (;;) {
      if (this.isClosed) return undefined;
      const isFree = this.#waiting.length === 0 && !this.#isReserving;
      const reservation = isFree ? storage.tryReserve(sizeBytes, 1) : undefined;
      if (reservation !== undefined) {
        try {
          const outcome = write(reservation);
          this.#noteGrowth(sizeBytes);
          return outcome;
        } finally {
          reservation.release();
        }
      }
      // An earlier batch may already be waiting for room in the WAL, and it must be appended first. In that case, wait for its reservation.
      // A reservation for this batch could succeed at once if this batch is smaller, and the loop would then spin and block the event loop.
      if (this.#isReserving) await this.#reserved;
      else (await storage.reserve(sizeBytes, 1, this.#closing.signal)).release();
    }
  }

  /** Counts the batch that `appendInTurn` has just written. `done` runs when that batch is durable. */
  noteAppended(done: () => void): void {
    this.#givenCount += 1;
    this.#settleWhenDurable(done);
  }

  /** Sets a listener that is called after each append. It runs synchronously, so it must not append anything itself. */
  watchGrowth(listener: () => void): void {
    this.#onGrown = listener;
  }

  /** Resolves to true when all batches submitted until now are durable, or to false if the log is closed first. */
  allDurable(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const onClosed = (): void => resolve(false);
    if (this.isClosed) onClosed();
    this.#closing.signal.addEventListener("abort", onClosed, { once: true });
    this.whenDurable(() => {
      this.#closing.signal.removeEventListener("abort", onClosed);
      resolve(true);
    });
    return promise;
  }

  /** Calls `callback` when all batches submitted until now are durable, or at once if none is pending. It is never called after `close`. */
  whenDurable(callback: () => void): void {
    if (this.isClosed) return;
    if (this.pendingCount === 0) callback();
    else this.#durableWaiters.push({ count: this.#givenCount, callback });
  }

  close(): void {
    this.#isClosed = true;
    this.#closing.abort(new Trouble({ code: "coordinator-closed", message: "the coordinator was closed", retryable: true }));
    this.#waiting.length = 0;
    this.#durableWaiters.length = 0;
  }

  #appendWaiting(): void {
    while (!this.#isReserving && !this.isClosed) {
      const next = this.#waiting[0];
      if (next === undefined) return;
      const reservation = this.#options.storage.tryReserve(next.batch.bytes.length, 1);
      if (reservation === undefined) {
        this.#reserved = this.#reserve(next);
        return;
      }
      this.#appendNext(next, reservation);
    }
  }

  async #reserve(next: WaitingBatch): Promise<void> {
    this.#isReserving = true;
    try {
      const reservation = await this.#options.storage.reserve(next.batch.bytes.length, 1, this.#closing.signal);
      this.#isReserving = false;
      if (this.isClosed) reservation.release();
      else this.#appendNext(next, reservation);
    } catch (error) {
      this.#isReserving = false;
      this.#lose(messageOf(error));
      return;
    }
    this.#appendWaiting();
  }

  #appendNext(next: WaitingBatch, reservation: Reservation): void {
    this.#waiting.shift();
    const outcome = this.log.append(next.batch, reservation, this.#options.wallMs());
    reservation.release();
    if (outcome.kind !== "appended") {
      this.#lose(`the partition log returned ${outcome.kind}`);
      return;
    }
    this.#noteGrowth(next.batch.bytes.length);
    this.#settleWhenDurable(next.done);
  }

  /** Records an append of at most `sizeBytes`. It does nothing if the log has not grown. */
  #noteGrowth(sizeBytes: number): void {
    const { logEndOffset } = this.log;
    if (logEndOffset <= this.sizes.endOffset) return;
    this.sizes.note(logEndOffset, sizeBytes);
    this.#onGrown();
  }

  #settleWhenDurable(done: (() => void) | undefined): void {
    this.#options.storage.whenDurable().then(
      () => this.#settle(done),
      (error: Error) => this.#lose(error.message),
    );
  }

  #settle(done: (() => void) | undefined): void {
    if (this.isClosed) return;
    this.#durableCount += 1;
    done?.();
    for (let first = this.#durableWaiters[0]; first !== undefined && first.count <= this.#durableCount; first = this.#durableWaiters[0]) {
      this.#durableWaiters.shift();
      first.callback();
    }
  }

  #lose(reason: string): void {
    if (this.isClosed) return;
    this.close();
    this.#options.onLost(reason);
  }

  // --- load ---

  /**
   * Reads whole batches from `fromOffset` up to the high watermark. The result is empty if the high watermark is not above `fromOffset`
   * yet. Rejects with a Trouble if the read fails.
   */
  async read(fromOffset: number, maxBytes: number): Promise<{ readonly bytes: Uint8Array; readonly nextOffset: number }> {
    const limits = { endOffset: this.log.highWatermark, maxBytes, atLeastOneBatch: true, isScan: true };
    const slice = this.log.tryRead(fromOffset, limits) ?? (await this.log.read(fromOffset, limits, this.#closing.signal));
    try {
      return { bytes: await copySlice(slice), nextOffset: slice.nextOffset };
    } finally {
      slice.release();
    }
  }
}
