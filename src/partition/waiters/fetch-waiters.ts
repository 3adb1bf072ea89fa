/**
 * Implements the long polls of fetches. A waiting fetch is one promise, an entry in the waiter list of each of its partitions, and an entry
 * in a shared heap of deadlines. It has no timer of its own, and nothing polls. A durable WAL write wakes only the fetches that wait for
 * its partitions, and only when enough bytes have arrived.
 *
 * A wake-up does not guarantee enough data. The handler repeats its read and may wait again.
 *
 * If many waits end together, they are resumed a few at a time. Fetches with new records have a queue of their own, so they never wait
 * behind fetches that have timed out.
 */

import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { Signal } from "../../base/waits/plain-signal.ts";
import { TaskQueue } from "../../base/work/task-queue.ts";
import type { PartitionLog } from "../partition-log.ts";
import { type FetchWaiter, WaiterList, type WaiterPlace } from "./fetch-waiter.ts";

/** The granularity of deadlines. A wait may end late by this time, so that one timer serves many waits. */
const TICK_MS = 5;

/** What a fetch can wait for: one log, or a `JointLogs` that forwards the events of several. */
export type Awaitable = Pick<PartitionLog, "waiters">;

interface Resumable {
  resume(): void;
}

class Waiter implements FetchWaiter {
  readonly isReadCommitted: boolean;
  /** The lists in which this fetch waits: one for each of its logs, one for its deadline and one for its abort signal. */
  readonly #lists: readonly WaiterList[];
  readonly #places: readonly WaiterPlace[];
  readonly #woken: TaskQueue<Waiter>;
  #missingBytes: number;
  #isWoken = false;
  /** The fetch to resume, or undefined once the wait has ended. */
  #fetch: Resumable | undefined;

  constructor(lists: readonly WaiterList[], woken: TaskQueue<Waiter>, missingBytes: number, isReadCommitted: boolean, fetch: Resumable) {
    this.isReadCommitted = isReadCommitted;
    this.#lists = lists;
    const places = new Array<WaiterPlace>(lists.length);
    for (let at = 0; at < lists.length; at++) places[at] = lists[at]!.add(this);
    this.#places = places;
    this.#woken = woken;
    this.#missingBytes = missingBytes;
    this.#fetch = fetch;
  }

  get hasEnded(): boolean {
    return this.#fetch === undefined;
  }

  addBytes(sizeBytes: number): void {
    this.#missingBytes -= sizeBytes;
    if (this.#missingBytes <= 0) this.wake();
  }

  wake(): void {
    if (this.#isWoken) return;
    this.#isWoken = true;
    this.#woken.add(this);
  }

  end(): void {
    const fetch = this.#fetch;
    assert(fetch !== undefined, "a wait ends once");
    this.#fetch = undefined;
    for (let at = 0; at < this.#lists.length; at++) this.#lists[at]!.remove(this.#places[at]!);
    fetch.resume();
  }
}

export class FetchWaiters {
  readonly #clock: Clock;
  readonly #woken: TaskQueue<Waiter>;
  /**
   * The fetches whose deadline has passed, and that wait to be resumed. They are still in the waiter lists of their logs. If records
   * arrive, such a fetch is also added to `#woken`, and the queue that reaches it first resumes it.
   */
  readonly #expired: TaskQueue<Waiter>;
  readonly #buckets = new Map<number, WaiterList<Waiter>>();
  /** The pending deadlines in units of TICK_MS, as a binary heap with the nearest first. Each has a list of waiters in `#buckets`. */
  readonly #ticks: number[] = [];
  /**
   * The waiting fetches of each abort signal. All fetches of a connection share one signal. Each signal gets one permanent listener,
   * because adding and removing a listener would cost more than the rest of a wait.
   */
  readonly #bySignal = new WeakMap<Signal, WaiterList>();
  #timer: TimerHandle | undefined;
  #timerTick = Number.POSITIVE_INFINITY;
  #count = 0;
  #isDraining = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    const end = (waiter: Waiter): void => {
      if (waiter.hasEnded) return;
      this.#count -= 1;
      waiter.end();
    };
    this.#woken = new TaskQueue(clock, "fetches with new records", end);
    this.#expired = new TaskQueue(clock, "expired fetches", end);
  }

  /** Fetches waiting now. */
  get size(): number {
    return this.#count;
  }

  /** True once the broker is shutting down. Fetches then no longer wait, and return the records that are available. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Ends all current and future long polls at once, so that idle consumers do not delay the broker's shutdown. */
  drain(): void {
    this.#isDraining = true;
    for (const bucket of this.#buckets.values()) bucket.forEach(wake);
  }

  /**
   * Waits until `missingBytes` have become readable in these logs, one of them has changed in another way, `maxWaitMs` has passed, or
   * `signal` has aborted. It never rejects.
   */
  wait(logs: readonly Awaitable[], missingBytes: number, maxWaitMs: number, signal: Signal, isReadCommitted = false): Promise<void> {
    if (signal.aborted || this.#isDraining) return Promise.resolve();
    const deadlineMs = this.#clock.monotonicMs() + maxWaitMs;
    return new Promise((resume) => this.add(logs, missingBytes, deadlineMs, signal, isReadCommitted, { resume }));
  }

  /**
   * Like `wait`, but it calls `fetch.resume` instead of resolving a promise. It must not be called after `signal` has aborted, or after
   * `drain`.
   */
  add(
    logs: readonly Awaitable[],
    missingBytes: number,
    deadlineMs: number,
    signal: Signal,
    isReadCommitted: boolean,
    fetch: Resumable,
  ): void {
    const lists = new Array<WaiterList>(logs.length + 2);
    for (let at = 0; at < logs.length; at++) lists[at] = logs[at]!.waiters;
    lists[logs.length] = this.#getBucket(Math.ceil(deadlineMs / TICK_MS));
    lists[logs.length + 1] = this.#bySignal.get(signal) ?? this.#listenTo(signal);
    this.#count += 1;
    new Waiter(lists, this.#woken, missingBytes, isReadCommitted, fetch);
  }

  #listenTo(signal: Signal): WaiterList {
    const waiters = new WaiterList();
    signal.addEventListener("abort", () => waiters.forEach(wake));
    this.#bySignal.set(signal, waiters);
    return waiters;
  }

  #getBucket(tick: number): WaiterList<Waiter> {
    let bucket = this.#buckets.get(tick);
    if (bucket !== undefined) return bucket;
    bucket = new WaiterList();
    this.#buckets.set(tick, bucket);
    pushTick(this.#ticks, tick);
    if (tick < this.#timerTick) this.#armTimer();
    return bucket;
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
      bucket?.forEach((waiter) => void this.#expired.add(waiter));
    }
    // Deadlines whose fetches have all ended early are dropped, so that no timer is set for them.
    for (let tick = this.#ticks[0]; tick !== undefined && this.#buckets.get(tick)?.size === 0; tick = this.#ticks[0]) {
      popTick(this.#ticks);
      this.#buckets.delete(tick);
    }
    this.#armTimer();
  }
}

function wake(waiter: FetchWaiter): void {
  waiter.wake();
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
