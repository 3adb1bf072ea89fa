/** How long each step of a start or a takeover took, for one log line at its end. */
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
