/** A limit on the rate of bytes that is in force only at times. Unlike with `base/rates/pacer.ts`, the caller asks how long it should pause. */
import type { Clock } from "../../base/clock.ts";
import { payUntilMs } from "../../base/rates/paid-until.ts";

/** A rate that was not used is kept for so long. */
const SAVED_MS = 500;

export class Pace {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #getBytesPerMs: () => number;
  readonly #longestPauseMs: number;
  /** When all bytes until now are within the rate. */
  #paidMs = Number.NEGATIVE_INFINITY;

  /** `getBytesPerMs` returns Infinity while there is no limit. A debt is forgotten then, and so is a debt beyond `longestPauseMs`. */
  constructor(clock: Pick<Clock, "monotonicMs">, longestPauseMs: number, getBytesPerMs: () => number) {
    this.#clock = clock;
    this.#longestPauseMs = longestPauseMs;
    this.#getBytesPerMs = getBytesPerMs;
  }

  /** The time until what was spent is within the rate. */
  get pauseMs(): number {
    if (Number.isFinite(this.#getBytesPerMs())) return Math.max(0, this.#paidMs - this.#clock.monotonicMs());
    this.#paidMs = Number.NEGATIVE_INFINITY;
    return 0;
  }

  /** What may be spent at once. */
  get portionBytes(): number {
    return Math.ceil(this.#getBytesPerMs() * SAVED_MS);
  }

  spend(bytes: number): void {
    const bytesPerMs = this.#getBytesPerMs();
    if (!Number.isFinite(bytesPerMs)) return;
    const nowMs = this.#clock.monotonicMs();
    this.#paidMs = payUntilMs(this.#paidMs, bytes / bytesPerMs, nowMs - SAVED_MS, nowMs + this.#longestPauseMs);
  }
}
