/**
 * A coordinator's responses that wait until a write is durable. Each ends with its value, with "not-coordinator" when the partition is
 * unloaded, or with "not-available" when the log is full for too long. The client then retries, and finds what became durable.
 */
import type { TimerQueue } from "./timer-queue.ts";

export type WaitFailure = "not-available" | "not-coordinator";

export interface PendingAnswer<T> {
  readonly promise: Promise<T | WaitFailure>;
  /** Only the first call has an effect. */
  readonly resolve: (value: T | WaitFailure) => void;
}

export class PendingAnswers {
  readonly #timers: TimerQueue;
  readonly #timeoutMs: number;
  readonly #open = new Set<(failure: WaitFailure) => void>();
  #isClosed = false;

  constructor(timers: TimerQueue, timeoutMs: number) {
    this.#timers = timers;
    this.#timeoutMs = timeoutMs;
  }

  create<T>(): PendingAnswer<T> {
    const { promise, resolve } = Promise.withResolvers<T | WaitFailure>();
    if (this.#isClosed) {
      resolve("not-coordinator");
      return { promise, resolve };
    }
    const deadline = this.#timers.create(() => settle("not-available"));
    const settle = (value: T | WaitFailure): void => {
      deadline.cancel();
      this.#open.delete(settle);
      resolve(value);
    };
    deadline.start(this.#timeoutMs);
    this.#open.add(settle);
    return { promise, resolve: settle };
  }

  /** Returns false once the response is settled, for example by its timeout. */
  isOpen<T>({ resolve }: PendingAnswer<T>): boolean {
    return this.#open.has(resolve);
  }

  close(): void {
    this.#isClosed = true;
    for (const settle of [...this.#open]) settle("not-coordinator");
  }
}
