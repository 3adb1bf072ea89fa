/**
 * Decides how long a broker or bucket is avoided for the WAL replica after it has failed. The pause starts at 0.5 s, and doubles with each
 * failure in a row. During the first minute of failures it is at most 3 s. So after an outage of up to a minute, the replica stays in the
 * slower fallback (the cluster's bucket) for at most 3 s more. After that minute, the pause is at most a twentieth of the time since the
 * first failure, up to 60 s.
 */
import { longestPauseMs } from "../../base/backoff.ts";

const PAUSE = { firstPauseMs: 500, maxPauseMs: 60_000 };
const LIMIT = { leastMs: 3_000, ageShare: 1 / 20 };
/**
 * The backoff for a broker or bucket starts again from the shortest pause if it has not failed for this long after its last pause ended.
 */
const SERIES_GAP_MS = 10_000;

export class FailureSeries {
  #count = 0;
  #beganMs = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns whether the broker or bucket that has failed must still be avoided for the WAL replica. `isUrgent` means that produce
   * acknowledgements are waiting for a new replica. The pause is then longer by `SERIES_GAP_MS`, because retrying a place that keeps
   * failing would prolong that wait.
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
