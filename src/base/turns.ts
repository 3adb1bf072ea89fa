/**
 * Splits long work so that the event loop stays responsive: check `isOver` after each part, and await `next` when it is true.
 *
 * A request needs several turns of the event loop and waits for this work in each of them, so the turns are short. On a busy loop they
 * grow with the time that everybody else takes, so that the work still advances.
 */

import type { Clock } from "./clock.ts";
import { noteWork } from "./work/loop-work.ts";

const MIN_TURN_MS = 0.2;
const MAX_TURN_MS = 2;
/** A share of the other work's time. Below 1, so that two such works do not lengthen each other's turns. */
const SHARE = 1 / 2;

const MIN_TURN_BYTES = 256 * 1024;
const MAX_TURN_BYTES = 1024 * 1024;
/** About what a socket takes in that time. */
const BYTES_PER_MS = 1024 * 1024;

/** The same rule for work that is counted in bytes. `othersMs` have passed since its last turn. */
export function findTurnBytes(othersMs: number): number {
  return Math.min(Math.max(Math.floor(SHARE * othersMs * BYTES_PER_MS), MIN_TURN_BYTES), MAX_TURN_BYTES);
}

export class Turns {
  readonly #clock: Clock;
  readonly #work: string;
  #endMs: number;
  #pause: Promise<void> | undefined;

  /** `work` is as in `noteWork`. */
  constructor(clock: Clock, work: string) {
    this.#clock = clock;
    this.#work = work;
    noteWork(work);
    this.#endMs = clock.monotonicMs() + MIN_TURN_MS;
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /** Several lanes of one work share the pause and the next turn. Otherwise eight lanes would take eight turns in a row. */
  next(): Promise<void> {
    this.#pause ??= this.#letOthersRun();
    return this.#pause;
  }

  async #letOthersRun(): Promise<void> {
    const pausedMs = this.#clock.monotonicMs();
    await new Promise<void>((resolve) => this.#clock.defer(resolve));
    this.#pause = undefined;
    noteWork(this.#work);
    const nowMs = this.#clock.monotonicMs();
    this.#endMs = nowMs + Math.min(Math.max(SHARE * (nowMs - pausedMs), MIN_TURN_MS), MAX_TURN_MS);
  }
}
