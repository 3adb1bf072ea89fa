/**
 * A rate limiter that slows a process's deletions while a bucket throttles requests. Deletions are slowed because they count against the
 * bucket's write limit, and no producer waits for them.
 *
 * When the bucket throttles a request, deletions pause for a second. That is also how long GCS refuses to delete a key that was just
 * written. Deletions then continue at 100 a second. Further throttling lowers the rate to 50 and then to 25. After each 10 s without
 * throttling, the rate goes back up one level.
 */
import type { Clock } from "../../base/clock.ts";

const STOP_MS = 1_000;
/**
 * After the bucket has throttled a request, the limiter does not react to further throttling for this long. Otherwise each throttled
 * request would start a new pause, and deletions could stop altogether.
 */
const STEP_MS = 2_000;
const CALM_MS = 10_000;
/** The minimum interval between two deletions at each level of the rate limiter: unlimited, then 100, 50 and 25 deletions a second. */
const GAPS_MS = [0, 10, 20, 40];

export class DeleteLimiter {
  readonly #clock: Clock;
  #step = 0;
  #steppedMs = Number.NEGATIVE_INFINITY;
  #nextTurnMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteThrottled(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#steppedMs < STEP_MS) return;
    this.#step = Math.min(this.#getStep(nowMs) + 1, GAPS_MS.length - 1);
    this.#steppedMs = nowMs;
    this.#nextTurnMs = Math.max(this.#nextTurnMs, nowMs + STOP_MS);
  }

  /** Returns how long the next deletion must wait. */
  takeTurn(): number {
    const nowMs = this.#clock.monotonicMs();
    const turnMs = Math.max(nowMs, this.#nextTurnMs);
    this.#nextTurnMs = turnMs + GAPS_MS[this.#getStep(nowMs)]!;
    return turnMs - nowMs;
  }

  #getStep(nowMs: number): number {
    return Math.max(0, this.#step - Math.floor((nowMs - this.#steppedMs) / CALM_MS));
  }
}
