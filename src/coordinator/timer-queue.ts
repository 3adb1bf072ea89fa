/**
 * Runs many timers on one timer of the clock, with a binary heap that is ordered by due time. A coordinator has a timer for each member,
 * and may have more than 10,000 members. Most timers are postponed long before they are due. So postponing only stores the new time, and
 * the heap is corrected when the old time arrives.
 *
 * Invariant: a timer is in the heap exactly while it is started. Its time in the heap is never later than its real due time.
 */
import { assert } from "../base/assert.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";

/**
 * Where the due time of a group member's timer comes from. It matters after the group has moved to another coordinator.
 *
 * - "own": this coordinator started the timer because of an event that it saw itself.
 * - "load": the group was loaded from the log, which does not say how much time was left. So the timer restarted with its full timeout.
 * - "move": the previous coordinator reported the time that was left.
 * - "hearsay": a request of the member was rejected while the group was moving. This coordinator was told of it later, and restarted the
 *   timer.
 */
export type TimerOrigin = "own" | "load" | "move" | "hearsay";

export class Timer {
  readonly callback: () => void;
  readonly #queue: TimerQueue;
  /** When the timer fires. The value is meaningless unless the timer is started. */
  dueMs = 0;
  /** Where the due time comes from. Each call of `start` resets it to "own". */
  origin: TimerOrigin = "own";
  /** The time by which the heap orders this timer. It is never later than `dueMs`. */
  heapDueMs = 0;
  /** The timer's position in the heap, or -1 if it is not started. */
  index = -1;

  constructor(queue: TimerQueue, callback: () => void) {
    this.#queue = queue;
    this.callback = callback;
  }

  get isStarted(): boolean {
    return this.index >= 0;
  }

  /** Runs the callback once, `delayMs` from now. This replaces any earlier start. */
  start(delayMs: number): void {
    this.#queue.startTimer(this, delayMs);
  }

  cancel(): void {
    this.#queue.cancelTimer(this);
  }
}

export class TimerQueue {
  readonly #clock: Clock;
  readonly #heap: Timer[] = [];
  #wake: TimerHandle | undefined;
  #wakeMs = Number.POSITIVE_INFINITY;
  #isRunning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#heap.length;
  }

  /** The monotonic time that due times refer to. */
  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  create(callback: () => void): Timer {
    return new Timer(this, callback);
  }

  /** Only `Timer` calls this. */
  startTimer(timer: Timer, delayMs: number): void {
    timer.origin = "own";
    timer.dueMs = this.#clock.monotonicMs() + Math.max(0, delayMs);
    if (timer.isStarted && timer.heapDueMs <= timer.dueMs) return;
    if (timer.isStarted) this.#remove(timer);
    this.#insert(timer);
    this.#arm();
  }

  /** Only `Timer` calls this. */
  cancelTimer(timer: Timer): void {
    if (timer.isStarted) this.#remove(timer);
  }

  /** Cancels all timers. */
  close(): void {
    for (const timer of this.#heap) timer.index = -1;
    this.#heap.length = 0;
    this.#wake?.cancel();
    this.#wakeMs = Number.POSITIVE_INFINITY;
  }

  #run(): void {
    this.#wake = undefined;
    this.#wakeMs = Number.POSITIVE_INFINITY;
    this.#isRunning = true;
    const nowMs = this.#clock.monotonicMs();
    for (let first = this.#heap[0]; first !== undefined && first.heapDueMs <= nowMs; first = this.#heap[0]) {
      this.#remove(first);
      if (first.dueMs > nowMs) this.#insert(first);
      else first.callback();
    }
    this.#isRunning = false;
    this.#arm();
  }

  #arm(): void {
    if (this.#isRunning) return;
    const first = this.#heap[0];
    const dueMs = first === undefined ? Number.POSITIVE_INFINITY : first.heapDueMs;
    // If the wake-up that is already scheduled on the clock comes early enough, keep it. A wake-up that comes too early just finds no timer
    // due. That is cheaper than scheduling a new one for each offset commit.
    if (dueMs >= this.#wakeMs) return;
    this.#wake?.cancel();
    this.#wakeMs = dueMs;
    this.#wake = this.#clock.schedule(Math.max(0, dueMs - this.#clock.monotonicMs()), () => this.#run());
  }

  #insert(timer: Timer): void {
    timer.heapDueMs = timer.dueMs;
    timer.index = this.#heap.length;
    this.#heap.push(timer);
    this.#siftUp(timer.index);
  }

  #remove(timer: Timer): void {
    const { index } = timer;
    assert(this.#heap[index] === timer, "a timer is not where it says");
    const last = this.#heap.pop() as Timer;
    timer.index = -1;
    if (last === timer) return;
    this.#heap[index] = last;
    last.index = index;
    this.#siftUp(index);
    this.#siftDown(last.index);
  }

  #siftUp(from: number): void {
    for (let at = from; at > 0;) {
      const parent = (at - 1) >> 1;
      if (!this.#isEarlier(at, parent)) return;
      this.#swap(at, parent);
      at = parent;
    }
  }

  #siftDown(from: number): void {
    for (let at = from; ;) {
      let least = at;
      for (let child = 2 * at + 1; child <= 2 * at + 2; child++)
        if (child < this.#heap.length && this.#isEarlier(child, least)) least = child;
      if (least === at) return;
      this.#swap(at, least);
      at = least;
    }
  }

  #isEarlier(a: number, b: number): boolean {
    return (this.#heap[a] as Timer).heapDueMs < (this.#heap[b] as Timer).heapDueMs;
  }

  #swap(a: number, b: number): void {
    const first = this.#heap[a] as Timer;
    const second = this.#heap[b] as Timer;
    this.#heap[a] = second;
    this.#heap[b] = first;
    second.index = a;
    first.index = b;
  }
}
