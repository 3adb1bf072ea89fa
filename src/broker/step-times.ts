/** Measures how long each step of a broker's startup or of a failover takes, so that one log line at the end can report them all. */
import type { Clock } from "../base/clock.ts";

export class StepTimes {
  readonly #clock: Clock;
  readonly fields: Record<string, number> = {};
  #lastMs: number;

  constructor(clock: Clock, startedMs = clock.monotonicMs()) {
    this.#clock = clock;
    this.#lastMs = startedMs;
  }

  /** Records the time since the previous step under the name `field`. */
  done(field: string): void {
    const nowMs = this.#clock.monotonicMs();
    this.fields[field] = Math.round(nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }
}
