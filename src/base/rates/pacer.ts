/** Keeps background work at a rate of bytes. All who share a pacer keep to that rate together. */
import type { Clock } from "../clock.ts";
import { payUntilMs } from "./paid-until.ts";

/** A large amount is paid in parts, so that those who share the pacer take turns. */
const PART_BYTES = 1024 * 1024;

export class Pacer {
  readonly #clock: Clock;
  readonly #getBytesPerSecond: () => number;
  /** When all bytes until now are within the rate. */
  #paidMs: number;

  /** A function is called for each part, so a new rate also applies to an amount that is being paid. */
  constructor(clock: Clock, bytesPerSecond: number | (() => number)) {
    this.#clock = clock;
    this.#getBytesPerSecond = typeof bytesPerSecond === "number" ? () => bytesPerSecond : bytesPerSecond;
    this.#paidMs = clock.monotonicMs();
  }

  get bytesPerSecond(): number {
    return this.#getBytesPerSecond();
  }

  /**
   * Waits until bytes that were just moved are within the rate. Unused time of the last `creditMs` counts for them, such as the time that
   * moving them took. Rejects with `signal.reason`.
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
