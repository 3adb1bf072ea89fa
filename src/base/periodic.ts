/**
 * Runs and stops background tasks that repeat. All periodic work uses this file. Only deadlines and the timers of the write path use the
 * clock directly.
 *
 * A task never overlaps with itself, because its next pause begins only when its run has ended. A run must handle the failures that it
 * expects. Any error that it throws counts as a bug, which goes to `onBug` and ends the task.
 */

import type { Clock, TimerHandle } from "./clock.ts";
import { noteWork } from "./work/loop-work.ts";

export interface PeriodicOptions {
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

/** The pause before a run. A function is called before each pause. If it returns undefined, the task is idle until `wake` is called. */
export type PauseMs = number | (() => number | undefined);

/** `signal` aborts when the task's group is closed. A run may then reject with `signal.reason`. */
export type PeriodicRun = (signal: AbortSignal) => void | Promise<void>;

export interface PeriodicTask {
  /**
   * Restarts a task that is idle because its pause function returned undefined. That function is called again. A task that is pausing or
   * running is not affected.
   */
  wake(): void;
  /**
   * Restarts the pause before the task's next run, with a newly computed length. Unlike `wake`, this also works while the task is pausing.
   */
  reschedule(): void;
}

/** A group of tasks that stop together. */
export class PeriodicTasks {
  readonly #options: PeriodicOptions;
  readonly #work: string;
  readonly #closing = new AbortController();

  /**
   * `work` is the name under which the log reports these tasks if they block the event loop (`noteWork`). Pass it for tasks whose work
   * grows with the cluster.
   */
  constructor(options: PeriodicOptions, work = "a periodic task") {
    this.#work = work;
    this.#options = options;
  }

  /** A signal that aborts when `close` is called. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Starts a task that calls `run` repeatedly, with a pause before each run. The first pause begins during this call. */
  every(pauseMs: PauseMs, run: PeriodicRun): PeriodicTask {
    const task = new Task(this.#options, this.#work, this.signal, pauseMs, run);
    task.wake();
    return task;
  }

  /** Like `every`, but the first run begins within this call. */
  nowAndEvery(pauseMs: PauseMs, run: PeriodicRun): PeriodicTask {
    const task = new Task(this.#options, this.#work, this.signal, pauseMs, run);
    task.run();
    return task;
  }

  /**
   * Stops all tasks of this group, including any that are added later. Runs in progress get an aborted signal, but are not awaited. It may
   * be called repeatedly.
   */
  close(reason?: Error): void {
    this.#closing.abort(reason);
  }
}

class Task implements PeriodicTask {
  readonly #options: PeriodicOptions;
  readonly #work: string;
  readonly #signal: AbortSignal;
  readonly #pauseMs: PauseMs;
  readonly #run: PeriodicRun;
  #state: "idle" | "pausing" | "running" | "failed" = "idle";
  #timer: TimerHandle | undefined;

  constructor(options: PeriodicOptions, work: string, signal: AbortSignal, pauseMs: PauseMs, run: PeriodicRun) {
    this.#options = options;
    this.#work = work;
    this.#signal = signal;
    this.#pauseMs = pauseMs;
    this.#run = run;
    signal.addEventListener("abort", () => this.#timer?.cancel(), { once: true });
  }

  wake(): void {
    if (this.#state !== "idle" || this.#signal.aborted) return;
    const pauseMs = typeof this.#pauseMs === "number" ? this.#pauseMs : this.#pauseMs();
    if (pauseMs === undefined) return;
    this.#state = "pausing";
    this.#timer = this.#options.clock.schedule(pauseMs, () => this.run(), "routine");
  }

  reschedule(): void {
    if (this.#state === "pausing") {
      this.#timer?.cancel();
      this.#state = "idle";
    }
    this.wake();
  }

  run(): void {
    if (this.#signal.aborted) return;
    this.#state = "running";
    noteWork(this.#work);
    try {
      const running = this.#run(this.#signal);
      if (running instanceof Promise) running.then(() => this.#endRun()).catch((error: unknown) => this.#fail(error));
      else this.#endRun();
    } catch (error) {
      this.#fail(error);
    }
  }

  #endRun(): void {
    this.#state = "idle";
    this.wake();
  }

  #fail(error: unknown): void {
    this.#state = "failed";
    const wasAborted = this.#signal.aborted && error === this.#signal.reason;
    if (!wasAborted) this.#options.onBug(error);
  }
}
