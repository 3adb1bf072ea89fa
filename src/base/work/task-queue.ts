/**
 * Runs many small tasks in their order, spread over event-loop iterations. If one record wakes 500 fetches, a Produce that arrives
 * meanwhile waits for a few of them and not for all.
 *
 * The caller bounds the queue: a connection has at most one task in it. A task that throws is a bug, and ends the process.
 */
import type { Clock } from "../clock.ts";
import { TimeSlices } from "../time-slices.ts";

/** The number of tasks that run between two reads of the clock. */
const TASKS_AT_ONCE = 4;

export class TaskQueue<Task> {
  readonly #clock: Clock;
  readonly #work: string;
  readonly #run: (task: Task) => void;
  #tasks: Task[] = [];
  #isRunning = false;

  /** `work` is the name that the log reports if these tasks block the event loop (`noteWork`). */
  constructor(clock: Clock, work: string, run: (task: Task) => void) {
    this.#clock = clock;
    this.#work = work;
    this.#run = run;
  }

  /** The task never runs within this call. If the queue is empty, it runs when the current event has been handled. */
  add(task: Task): void {
    this.#tasks.push(task);
    if (!this.#isRunning) void this.#runAll();
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    await undefined;
    const slices = new TimeSlices(this.#clock, this.#work);
    let count = 0;
    while (this.#tasks.length > 0) {
      const tasks = this.#tasks;
      this.#tasks = [];
      for (const task of tasks) {
        if (count > 0 && count % TASKS_AT_ONCE === 0) {
          // Most tasks resolve a promise. Yield once, so that the code that awaits those promises runs now, and its time counts towards the
          // current time slice.
          await undefined;
          if (slices.isOver) await slices.next();
        }
        count++;
        this.#run(task);
      }
    }
    this.#isRunning = false;
  }
}
