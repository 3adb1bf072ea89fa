/**
 * Long polls. A waiting fetch is one promise, a place in the waiter lists of its partitions, and a place in a shared deadline heap: no
 * timer of its own, no polling. A release wakes only the waiters of the partitions that it touched, and those only when enough bytes came.
 *
 * Waking says "look again", not "there is enough": the handler repeats its read and may wait again.
 */

import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { FetchWaiter, WaiterPlace } from "./fetch-waiter.ts";

/** Deadlines are met up to this much late, so that one timer serves many. */
const TICK_MS = 5;

/** A log, or something that passes on the events of several logs. */
export type Awaitable = Pick<PartitionLog, "waiters">;

class Waiter implements FetchWaiter {
  readonly logs: readonly Awaitable[];
  /** In the order of `logs`. */
  readonly places: readonly WaiterPlace[];
  readonly deadlineTick: number;
  readonly isReadCommitted: boolean;
  #missingBytes: number;
  readonly #owner: FetchWaiters;
  readonly #resolve: () => void;
  /** Those that wait with the same abort signal. */
  readonly ofSignal: Set<Waiter>;
  isDone = false;

  constructor(
    owner: FetchWaiters,
    logs: readonly Awaitable[],
    missingBytes: number,
    deadlineTick: number,
    isReadCommitted: boolean,
    ofSignal: Set<Waiter>,
    resolve: () => void,
  ) {
    this.ofSignal = ofSignal;
    this.#owner = owner;
    this.isReadCommitted = isReadCommitted;
    this.logs = logs;
    this.places = logs.map((log) => log.waiters.add(this));
    this.#missingBytes = missingBytes;
    this.deadlineTick = deadlineTick;
    this.#resolve = resolve;
  }

  addBytes(sizeBytes: number): void {
    this.#missingBytes -= sizeBytes;
    if (this.#missingBytes <= 0) this.wake();
  }

  wake(): void {
    if (this.isDone) return;
    this.isDone = true;
    this.#owner.forget(this);
    this.#resolve();
  }
}

export class FetchWaiters {
  readonly #clock: Clock;
  readonly #buckets = new Map<number, Set<Waiter>>();
  /** Ticks that have a bucket, as a binary heap, the nearest first. */
  readonly #ticks: number[] = [];
  /** A connection's fetches share a signal. It keeps one listener, because adding and removing one costs more than the rest of a wait. */
  readonly #bySignal = new WeakMap<AbortSignal, Set<Waiter>>();
  #timer: TimerHandle | undefined;
  #timerTick = Number.POSITIVE_INFINITY;
  #count = 0;
  #isDraining = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Fetches waiting now. */
  get size(): number {
    return this.#count;
  }

  /** No fetch waits any more: each is answered with what there is. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Ends all waits, and those to come at once: a drain is not held up by consumers that have nothing to read. */
  drain(): void {
    this.#isDraining = true;
    for (const bucket of this.#buckets.values()) for (const waiter of bucket) waiter.wake();
  }

  /**
   * Resolves when `missingBytes` have become readable in these logs, one of them changed otherwise, `maxWaitMs` passed, or `signal` aborted:
   * never rejects.
   */
  wait(logs: readonly Awaitable[], missingBytes: number, maxWaitMs: number, signal: AbortSignal, isReadCommitted = false): Promise<void> {
    if (signal.aborted || this.#isDraining) return Promise.resolve();
    const tick = Math.ceil((this.#clock.monotonicMs() + maxWaitMs) / TICK_MS);
    return new Promise((resolve) => {
      const ofSignal = this.#bySignal.get(signal) ?? this.#listenTo(signal);
      const waiter = new Waiter(this, logs, missingBytes, tick, isReadCommitted, ofSignal, resolve);
      ofSignal.add(waiter);
      this.#count += 1;
      this.#addDeadline(waiter);
    });
  }

  #listenTo(signal: AbortSignal): Set<Waiter> {
    const waiters = new Set<Waiter>();
    const wakeAll = (): void => {
      for (const waiter of waiters) waiter.wake();
    };
    signal.addEventListener("abort", wakeAll, { once: true });
    this.#bySignal.set(signal, waiters);
    return waiters;
  }

  forget(waiter: Waiter): void {
    waiter.ofSignal.delete(waiter);
    const { logs, places } = waiter;
    for (let at = 0; at < logs.length; at++) logs[at]!.waiters.remove(places[at]!);
    this.#count -= 1;
    this.#buckets.get(waiter.deadlineTick)?.delete(waiter);
  }

  #addDeadline(waiter: Waiter): void {
    const bucket = this.#buckets.get(waiter.deadlineTick);
    if (bucket !== undefined) {
      bucket.add(waiter);
      return;
    }
    this.#buckets.set(waiter.deadlineTick, new Set([waiter]));
    pushTick(this.#ticks, waiter.deadlineTick);
    if (waiter.deadlineTick < this.#timerTick) this.#armTimer();
  }

  #armTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#timerTick = this.#ticks[0] ?? Number.POSITIVE_INFINITY;
    if (this.#timerTick === Number.POSITIVE_INFINITY) return;
    const delayMs = Math.max(0, this.#timerTick * TICK_MS - this.#clock.monotonicMs());
    this.#timer = this.#clock.schedule(delayMs, () => this.#onTimer());
  }

  #onTimer(): void {
    this.#timer = undefined;
    this.#timerTick = Number.POSITIVE_INFINITY;
    const nowTick = Math.floor(this.#clock.monotonicMs() / TICK_MS);
    for (let tick = this.#ticks[0]; tick !== undefined && tick <= nowTick; tick = this.#ticks[0]) {
      popTick(this.#ticks);
      const bucket = this.#buckets.get(tick);
      this.#buckets.delete(tick);
      for (const waiter of bucket ?? []) waiter.wake();
    }
    // Buckets whose waiters all left early cost no further timer.
    for (let tick = this.#ticks[0]; tick !== undefined && this.#buckets.get(tick)?.size === 0; tick = this.#ticks[0]) {
      popTick(this.#ticks);
      this.#buckets.delete(tick);
    }
    this.#armTimer();
  }
}

function pushTick(heap: number[], tick: number): void {
  let index = heap.push(tick) - 1;
  while (index > 0) {
    const parent = (index - 1) >> 1;
    const above = heap[parent] as number;
    if (above <= tick) break;
    heap[index] = above;
    index = parent;
  }
  heap[index] = tick;
}

function popTick(heap: number[]): void {
  const last = heap.pop();
  assert(last !== undefined, "the deadline heap is empty");
  if (heap.length === 0) return;
  let index = 0;
  for (;;) {
    const left = 2 * index + 1;
    if (left >= heap.length) break;
    const right = left + 1;
    const child = right < heap.length && (heap[right] as number) < (heap[left] as number) ? right : left;
    if ((heap[child] as number) >= last) break;
    heap[index] = heap[child] as number;
    index = child;
  }
  heap[index] = last;
}
