/** A counting semaphore, first come first served: at most `limit` holders. */
import { abortableWait } from "../base/waits/abortable-wait.ts";

export class Semaphore {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(limit: number) {
    this.#free = limit;
  }

  /** Resolves when a permit is acquired. Rejects with the signal's reason, and then no permit is acquired. */
  take(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.reject(signal.reason);
    if (this.tryTake()) return Promise.resolve();
    return abortableWait(signal, (admit) => {
      this.#waiting.push(admit);
      return () => this.#waiting.splice(this.#waiting.indexOf(admit), 1);
    });
  }

  /** Acquires a permit without waiting. Returns false if none is free. */
  tryTake(): boolean {
    if (this.#free === 0) return false;
    this.#free--;
    return true;
  }

  give(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free++;
    else next();
  }
}
