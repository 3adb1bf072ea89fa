/**
 * Measures how long a WAL write has stalled, counting only the time in which this process was running. After a busy second or a pause of
 * the process, the response that ends the stall may already be waiting to be read.
 */
import type { Clock } from "../../base/clock.ts";

export class StallMeter {
  readonly #clock: Clock;
  readonly #checkIntervalMs: number;
  #lastCheckMs: number;
  #countedMs = 0;

  /** `checkIntervalMs` is the interval between two calls of `check` when the event loop is on time. */
  constructor(clock: Clock, checkIntervalMs: number) {
    this.#clock = clock;
    this.#checkIntervalMs = checkIntervalMs;
    this.#lastCheckMs = clock.monotonicMs();
  }

  /**
   * Given a WAL write that has stalled for `stallMs`, returns for how much of that time this process was running. `pauseMs` is the planned
   * time since the last call. A call may be one interval late.
   */
  check(stallMs: number, pauseMs = this.#checkIntervalMs): number {
    const nowMs = this.#clock.monotonicMs();
    this.#countedMs = Math.min(stallMs, this.#countedMs + Math.min(nowMs - this.#lastCheckMs, pauseMs + this.#checkIntervalMs));
    this.#lastCheckMs = nowMs;
    return this.#countedMs;
  }
}
