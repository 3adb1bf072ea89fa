/**
 * Tracks a coordinator's responses that wait until a write is durable. Each response resolves with its value, with "not-coordinator" when
 * the partition is unloaded, or with "not-available" after a timeout, for example because the WAL is full. After an error the client
 * retries, and sees whatever has become durable.
 */
import type { Timer, TimerQueue } from "./timer-queue.ts";

export type WaitFailure = "not-available" | "not-coordinator";

export interface PendingAnswer<T> {
  readonly promise: Promise<T | WaitFailure>;
  /** Completes the response. Only the first call has an effect. */
  readonly resolve: (value: T | WaitFailure) => void;
  /** False once the response has been resolved, for example by its timeout. */
  readonly isOpen: boolean;
}

interface QueuedAnswer extends Pick<PendingAnswer<never>, "resolve" | "isOpen"> {
  readonly dueMs: number;
}

/** All responses have the same timeout, so they expire in the order of their creation, and one timer serves them all. */
export class PendingAnswers {
  readonly #timers: TimerQueue;
  readonly #timeoutMs: number;
  /** The timer that expires responses. It runs while `#queue` is not empty, and is never due later than the first response in the queue. */
  readonly #timer: Timer;
  /** The responses in the order of their creation, from the oldest that is still pending. Later ones may already be resolved. */
  readonly #queue: QueuedAnswer[] = [];
  #isClosed = false;

  constructor(timers: TimerQueue, timeoutMs: number) {
    this.#timers = timers;
    this.#timeoutMs = timeoutMs;
    this.#timer = timers.create(() => this.#expire());
  }

  create<T>(): PendingAnswer<T> {
    const { promise, resolve } = Promise.withResolvers<T | WaitFailure>();
    const settle = (value: T | WaitFailure): void => {
      answer.isOpen = false;
      while (this.#queue[0]?.isOpen === false) this.#queue.shift();
      resolve(value);
    };
    const answer = { promise, resolve: settle, isOpen: true, dueMs: this.#timers.nowMs + this.#timeoutMs };
    this.#queue.push(answer);
    if (this.#isClosed) settle("not-coordinator");
    else if (!this.#timer.isStarted) this.#timer.start(this.#timeoutMs);
    return answer;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    for (const answer of this.#queue.splice(0)) answer.resolve("not-coordinator");
  }

  #expire(): void {
    const { nowMs } = this.#timers;
    for (let first = this.#queue[0]; first !== undefined && !this.#timer.isStarted; first = this.#queue[0]) {
      if (first.dueMs <= nowMs) first.resolve("not-available");
      else this.#timer.start(first.dueMs - nowMs);
    }
  }
}
