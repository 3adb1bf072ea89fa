/**
 * Decides for how long a broker or bucket that has failed is not used for a WAL replica. The pause doubles from 0.5 s with each failure of
 * a series, but only up to 3 s during the first minute. So after an outage of up to a minute, the replica stays in the slower fallback, the
 * cluster's bucket, for at most 3 s more. Later the limit is a twentieth of the series' age, up to 60 s.
 */
import { longestPauseMs } from "../../base/backoff.ts";

const PAUSE = { firstPauseMs: 500, maxPauseMs: 60_000 };
const LIMIT = { leastMs: 3_000, ageShare: 1 / 20 };
/** The time after the end of the last pause from which a failure begins a new series. */
const SERIES_GAP_MS = 10_000;

export class FailureSeries {
  #count = 0;
  #beganMs = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns whether the place must still be avoided. `isUrgent` means that produce acknowledgements are waiting for a replica. Retrying
   * places that keep failing would prolong that wait, so each is then tried only once in a series of failures.
   */
  isPaused(nowMs: number, isUrgent = false): boolean {
    return nowMs < this.#untilMs + (isUrgent ? SERIES_GAP_MS : 0);
  }

  noteFailure(nowMs: number): void {
    if (nowMs - this.#untilMs >= SERIES_GAP_MS) [this.#count, this.#beganMs] = [0, nowMs];
    const limitMs = Math.max(LIMIT.leastMs, (nowMs - this.#beganMs) * LIMIT.ageShare);
    this.#untilMs = nowMs + Math.min(limitMs, longestPauseMs(PAUSE, ++this.#count));
  }
}
