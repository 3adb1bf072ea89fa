/**
 * Splits long work into time slices, so that the event loop stays responsive. Check `isOver` after each piece of work, and await `next`
 * when it is true.
 *
 * The slices are short, because a client's request takes several event-loop iterations, and each of them is delayed by a slice. On a busy
 * event loop the slices grow with the time that other work takes, so that the split work still advances.
 *
 * All tasks with the same name share one slice, and use it round-robin. So twenty listings delay a Produce no longer than one does. Tasks
 * with different names do not wait for each other (decision 0059).
 */

import type { Clock } from "./clock.ts";
import { noteWork } from "./work/loop-work.ts";

const MIN_SLICE_MS = 0.2;
const MAX_SLICE_MS = 2;
/** The limit for the time slices of all split tasks together, in one event-loop iteration. */
const MAX_ALL_SLICES_MS = 6;
/**
 * The CPU time that all time-sliced tasks together get, as a fraction of the time that other work has taken since they last ran. After 4 ms
 * of other work they get 2 ms.
 */
const SHARE = 1 / 2;

const MIN_SLICE_BYTES = 256 * 1024;
const MAX_SLICE_BYTES = 1024 * 1024;
/** About how many bytes a socket accepts in a millisecond. */
const BYTES_PER_MS = 1024 * 1024;

/**
 * Returns how many bytes to process before yielding to the event loop, for work that is measured in bytes. Like a time slice, the amount
 * grows with `othersMs`, the time that other work has taken since the last slice.
 */
export function findSliceBytes(othersMs: number): number {
  return Math.min(Math.max(Math.floor(SHARE * othersMs * BYTES_PER_MS), MIN_SLICE_BYTES), MAX_SLICE_BYTES);
}

export class TimeSlices {
  readonly #clock: Clock;
  readonly #work: string;
  #endMs: number;
  #pause: Promise<void> | undefined;

  /** `work` names the task. The log reports that name if the task blocks the event loop (`noteWork`). */
  constructor(clock: Clock, work: string) {
    this.#clock = clock;
    this.#work = work;
    noteWork(work);
    this.#endMs = clock.monotonicMs() + MIN_SLICE_MS;
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /**
   * Yields to the event loop, and resolves when this task gets its next time slice. Concurrent callers on the same object share one pause
   * and one slice. Otherwise eight callers would take eight slices in a row.
   */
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

/** Resumes a task until `endMs` of the monotonic clock. */
type Resume = (endMs: number) => void;

/** The scheduler of time slices for each event loop. The key is the event loop's clock, because the simulator runs many in one process. */
const rotations = new WeakMap<Clock, Rotation>();

/** The tasks of one event loop that wait for their next time slice. */
class Rotation {
  readonly #clock: Clock;
  /** The tasks that wait for a time slice, grouped by task name. In each queue, the task that has waited longest comes first. */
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
    this.#clock.defer(() => void this.#giveSlices(this.#clock.monotonicMs() - pausedMs));
  }

  async #giveSlices(othersMs: number): Promise<void> {
    const clock = this.#clock;
    // The waiting tasks are counted now, so each gets at most one time slice in this event-loop iteration. A task that yields again waits
    // for the next iteration.
    const due = Array.from(this.#waiting, ([work, queue]) => ({ work, queue, count: queue.length }));
    const sliceMs = Math.max(Math.min(SHARE * othersMs, MAX_ALL_SLICES_MS) / due.length, MIN_SLICE_MS);
    for (const { work, queue, count } of due) {
      noteWork(work);
      let nowMs = clock.monotonicMs();
      const endMs = nowMs + sliceMs;
      for (let index = 0; index < count && nowMs < endMs; index++) {
        queue.shift()!(Math.min(endMs, nowMs + MAX_SLICE_MS));
        // The task that was just resumed runs during this await.
        await undefined;
        nowMs = clock.monotonicMs();
      }
      if (queue.length === 0) this.#waiting.delete(work);
    }
    this.#isActive = false;
    if (this.#waiting.size > 0) this.#letOthersRun();
  }
}
