/**
 * Splits long work so that the event loop stays responsive: check `isOver` after each part, and await `next` when it is true.
 *
 * A request needs several turns of the event loop and waits for this work in each of them, so the turns are short. On a busy loop they
 * grow with the time that everybody else takes, so that the work still advances.
 *
 * All works with the same name share one turn, and take it in rotation. So twenty listings delay a Produce no longer than one does. Works
 * with different names do not wait for each other (decision 0059).
 */

import type { Clock } from "./clock.ts";
import { noteWork } from "./work/loop-work.ts";

const MIN_TURN_MS = 0.2;
const MAX_TURN_MS = 2;
/** The limit for all split works together. */
const MAX_TURNS_MS = 6;
/** All split works together get this share of the time that everything else has taken since their last turn. */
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
    if (this.#pause !== undefined) return this.#pause;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#pause = promise;
    const rotation = rotations.getOrInsertComputed(this.#clock, () => new Rotation(this.#clock));
    rotation.add(this.#work, (endMs) => {
      this.#pause = undefined;
      this.#endMs = endMs;
      resolve();
    });
    return promise;
  }
}

/** Lets a work continue until `endMs` of the monotonic clock. */
type Resume = (endMs: number) => void;

/** A clock stands for one event loop. The simulator has many in one process. */
const rotations = new WeakMap<Clock, Rotation>();

/** The works of one event loop that wait for their next turn. */
class Rotation {
  readonly #clock: Clock;
  /** By name, the longest waiting first. */
  readonly #waiting = new Map<string, Resume[]>();
  #isActive = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(work: string, resume: Resume): void {
    this.#waiting.getOrInsertComputed(work, () => []).push(resume);
    if (!this.#isActive) this.#letOthersRun();
  }

  #letOthersRun(): void {
    this.#isActive = true;
    const pausedMs = this.#clock.monotonicMs();
    this.#clock.defer(() => void this.#giveTurns(this.#clock.monotonicMs() - pausedMs));
  }

  async #giveTurns(othersMs: number): Promise<void> {
    const clock = this.#clock;
    // A work that pauses again during this call waits for the next one.
    const due = Array.from(this.#waiting, ([work, line]) => ({ work, line, count: line.length }));
    const turnMs = Math.max(Math.min(SHARE * othersMs, MAX_TURNS_MS) / due.length, MIN_TURN_MS);
    for (const { work, line, count } of due) {
      noteWork(work);
      let nowMs = clock.monotonicMs();
      const endMs = nowMs + turnMs;
      for (let index = 0; index < count && nowMs < endMs; index++) {
        line.shift()!(Math.min(endMs, nowMs + MAX_TURN_MS));
        // The work runs here.
        await undefined;
        nowMs = clock.monotonicMs();
      }
      if (line.length === 0) this.#waiting.delete(work);
    }
    this.#isActive = false;
    if (this.#waiting.size > 0) this.#letOthersRun();
  }
}
