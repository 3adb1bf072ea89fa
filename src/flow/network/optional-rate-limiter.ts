/**
 * A rate limiter for bytes that applies only at times. Unlike with `base/rates/rate-limiter.ts`, the caller asks how long it should pause.
 */
import type { Clock } from "../../base/clock.ts";
import { payUntilMs } from "../../base/rates/paid-until.ts";

/** The limiter saves up unused rate for at most this long. So the largest burst is this many milliseconds' worth of the rate. */
const SAVED_MS = 500;

export class OptionalRateLimiter {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #getBytesPerMs: () => number;
  readonly #longestPauseMs: number;
  /** The time until which the bytes sent so far use up the allowed rate. The caller must pause until then. */
  #paidMs = Number.NEGATIVE_INFINITY;

  /**
   * `getBytesPerMs` returns the current rate limit, or Infinity while there is none. When it is Infinity, bytes that exceeded an earlier
   * limit no longer cause a pause. No pause is longer than `longestPauseMs`.
   */
  constructor(clock: Pick<Clock, "monotonicMs">, longestPauseMs: number, getBytesPerMs: () => number) {
    this.#clock = clock;
    this.#longestPauseMs = longestPauseMs;
    this.#getBytesPerMs = getBytesPerMs;
  }

  /** How long the caller must pause until the spent bytes are within the rate. */
  get pauseMs(): number {
    if (Number.isFinite(this.#getBytesPerMs())) return Math.max(0, this.#paidMs - this.#clock.monotonicMs());
    this.#paidMs = Number.NEGATIVE_INFINITY;
    return 0;
  }

  /** The size of the largest burst. */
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
