/** Measures for how long facts have held. A periodic check names each fact that holds, and one that it leaves out is forgotten. */
import type { Clock } from "../../base/clock.ts";

export class LastingFacts {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #before = new Map<string, number>();
  #sinceMs = new Map<string, number>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  beginRound(): void {
    this.#before = this.#sinceMs;
    this.#sinceMs = new Map();
  }

  /** Notes that the fact holds now, and returns whether it has held for `forMs`. */
  lasts(fact: string, forMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    return nowMs - this.#sinceMs.getOrInsert(fact, this.#before.get(fact) ?? nowMs) >= forMs;
  }
}
