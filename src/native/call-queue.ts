/**
 * A queue that limits how many blocking Kerberos calls run at a time. If a call hangs, its caller gets a timeout error. The call keeps
 * counting against the limit until it really returns.
 */
import type { Clock } from "../base/clock.ts";

export interface CallQueueOptions {
  readonly clock: Pick<Clock, "schedule">;
  readonly maxRunning: number;
  readonly maxWaiting: number;
  /** The timeout of a call, including its wait in the queue. */
  readonly deadlineMs: number;
  readonly makeError: (cause: "full" | "late") => Error;
}

export class CallQueue {
  readonly #options: CallQueueOptions;
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(options: CallQueueOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  run<Value>(call: () => Promise<Value>): Promise<Value> {
    const { clock, maxRunning, maxWaiting, deadlineMs, makeError } = this.#options;
    if (this.#running >= maxRunning && this.#waiting.size >= maxWaiting) return Promise.reject(makeError("full"));
    return new Promise((resolve, reject) => {
      const start = async (): Promise<void> => {
        this.#waiting.delete(start);
        this.#running++;
        await Promise.try(call).then(resolve, reject);
        timer.cancel();
        this.#running--;
        this.#waiting.values().next().value?.();
      };
      const timer = clock.schedule(deadlineMs, () => {
        this.#waiting.delete(start);
        reject(makeError("late"));
      });
      if (this.#running < maxRunning) void start();
      else this.#waiting.add(start);
    });
  }
}
