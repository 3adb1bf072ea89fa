/** A rate limiter in bytes a second for background work. All users of one limiter share its rate. */
import type { Clock } from "../clock.ts";
import { payUntilMs } from "./paid-until.ts";

/** The size of the parts in which a large amount is charged, so that the limiter's users alternate. */
const PART_BYTES = 1024 * 1024;

export class RateLimiter {
  readonly #clock: Clock;
  readonly #getBytesPerSecond: () => number;
  /** The monotonic time until which callers must wait, so that the bytes charged so far do not exceed the rate. */
  #paidMs: number;

  /**
   * If `bytesPerSecond` is a function, it is called again for every PART_BYTES that are charged. So a new rate also applies to a large
   * amount that is still being charged.
   */
  constructor(clock: Clock, bytesPerSecond: number | (() => number)) {
    this.#clock = clock;
    this.#getBytesPerSecond = typeof bytesPerSecond === "number" ? () => bytesPerSecond : bytesPerSecond;
    this.#paidMs = clock.monotonicMs();
  }

  get bytesPerSecond(): number {
    return this.#getBytesPerSecond();
  }

  /**
   * Charges bytes that were just transferred, and waits as long as the rate requires. Up to `creditMs` of unused time is deducted from the
   * wait, such as the time that the transfer took. For example, 1 MB at 1 MB/s with a credit of 300 ms waits 700 ms. Rejects with
   * `signal.reason`.
   */
  async spend(bytes: number, creditMs = 0, signal?: AbortSignal): Promise<void> {
    const sinceMs = this.#clock.monotonicMs() - creditMs;
    for (let left = bytes; left > 0; left -= PART_BYTES) {
      this.#paidMs = payUntilMs(this.#paidMs, (1000 * Math.min(left, PART_BYTES)) / this.bytesPerSecond, sinceMs);
      const waitMs = this.#paidMs - this.#clock.monotonicMs();
      if (waitMs > 0) await this.#clock.sleep(waitMs, signal);
    }
  }
}
