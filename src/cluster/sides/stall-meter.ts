/**
 * Measures how long a WAL write has stalled, counting only the time in which this process was running. After a busy second or a pause of
 * the process, the response that ends the stall may already be waiting to be read.
 */
import type { Clock } from "../../base/clock.ts";

export class StallMeter {
  readonly #clock: Clock;
  readonly #maxStepMs: number;
  #lastLookMs: number;
  #countedMs = 0;

  /** `lookEveryMs` is the interval between two calls of `look` when the event loop is on time. */
  constructor(clock: Clock, lookEveryMs: number) {
    this.#clock = clock;
    this.#maxStepMs = 2 * lookEveryMs;
    this.#lastLookMs = clock.monotonicMs();
  }

  /** Returns how much of `stallMs` counts. */
  look(stallMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    this.#countedMs = Math.min(stallMs, this.#countedMs + Math.min(nowMs - this.#lastLookMs, this.#maxStepMs));
    this.#lastLookMs = nowMs;
    return this.#countedMs;
  }
}
