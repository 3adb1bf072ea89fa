/**
 * Sends work from the event loop to the job thread, a background thread for uploads and merges. A job runs as a series of steps, each of
 * which is one call to the thread. The thread starts with the first step, and lives as long as the process. It is never terminated, because
 * the native addon may be working for it. If the operating system cannot start the thread, the step rejects with the retryable Trouble
 * "thread-not-started", and the next step tries again.
 *
 * Invariant: a step's promise resolves or rejects only when the thread reports the step's end. So if the thread hangs, the memory that it
 * was given is not reused, and its requests count as stalled.
 */

import { assert } from "../../base/assert.ts";
import type { JobKind, JobSteps, Jobs, RunningJob } from "../../base/jobs.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { closedJob } from "../../base/work/local-job.ts";
import { noteWork } from "../../base/work/loop-work.ts";
import { lendArrays, listAddresses, type Order, type Report, receiveError, resolveArrays, type StepOrder } from "./job-messages.ts";

export interface JobThreadOptions {
  /** The location of the module that calls `serveJobs`. */
  readonly entry: string;
  /** Returns the settings for `serveJobs`. It is called when the thread starts. */
  readonly getSettings: () => unknown;
  /** Called if the job thread has failed an assertion, has thrown outside of a step, or has ended. */
  readonly onBug: (error: unknown) => void;
}

interface OpenStep {
  readonly arrays: readonly Uint8Array[];
  readonly signal: AbortSignal | undefined;
  readonly onAbort: () => void;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class JobThread implements Pick<Jobs, "start"> {
  readonly #options: JobThreadOptions;
  readonly #steps = new Map<number, OpenStep>();
  #thread: Worker | undefined;
  #jobCount = 0;
  #stepCount = 0;

  constructor(options: JobThreadOptions) {
    this.#options = options;
  }

  /** The number of steps of background jobs that wait for the job thread or are running there. */
  get openSteps(): number {
    return this.#steps.size;
  }

  start<Input, Job extends JobSteps>(kind: JobKind<Input, Job, never>, input: Input): RunningJob<Job> {
    const job = this.#jobCount++;
    let state: "new" | "begun" | "closed" = "new";
    const step = async (name: string, stepInput: unknown, signal?: AbortSignal): Promise<unknown> => {
      signal?.throwIfAborted();
      if (state === "closed") throw closedJob();
      const begin = state === "new" ? { kind: kind.name, input } : undefined;
      const result = this.#order({ job, begin, name, input: stepInput }, signal);
      state = "begun";
      return await result;
    };
    const close = (): void => {
      if (state === "begun") this.#post({ type: "close", job });
      state = "closed";
    };
    return { step, close } as RunningJob<Job>;
  }

  #order(wanted: Pick<StepOrder, "job" | "begin" | "name" | "input">, signal: AbortSignal | undefined): Promise<unknown> {
    const step = this.#stepCount++;
    const arrays: Uint8Array[] = [];
    const input = lendArrays(wanted.input, arrays);
    this.#post({ ...wanted, type: "step", step, input, lent: listAddresses(arrays), canAbort: signal !== undefined });
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const onAbort = (): void => this.#post({ type: "abort", step });
    signal?.addEventListener("abort", onAbort, { once: true });
    if (this.#steps.size === 0) this.#thread?.ref();
    this.#steps.set(step, { arrays, signal, onAbort, resolve, reject });
    return promise;
  }

  #post(order: Order): void {
    this.#thread ??= this.#startThread();
    this.#thread.postMessage(order);
  }

  #startThread(): Worker {
    const { entry, getSettings, onBug } = this.#options;
    const thread = startWorker(entry);
    thread.addEventListener("message", ({ data }) => this.#take(data as Report));
    thread.addEventListener("error", ({ error, message }) => onBug(error ?? new Error(message)));
    thread.addEventListener("close", () => onBug(new Error("the job thread has ended")));
    thread.postMessage({ type: "start", settings: getSettings() } satisfies Order);
    return thread;
  }

  #take(report: Report): void {
    noteWork("the result of a job");
    if (report.type === "bug") {
      this.#options.onBug(receiveError(report.error));
      return;
    }
    const step = this.#steps.get(report.step);
    assert(step !== undefined, "a step is reported once");
    this.#steps.delete(report.step);
    if (this.#steps.size === 0) this.#thread?.unref();
    step.signal?.removeEventListener("abort", step.onAbort);
    if (report.type === "done") step.resolve(resolveArrays(report.result, step.arrays));
    else step.reject(step.signal?.aborted === true ? step.signal.reason : receiveError(report.error));
  }
}

function startWorker(entry: string): Worker {
  try {
    return new Worker(entry, { name: "weir-jobs", smol: true });
  } catch (cause) {
    throw new Trouble({
      code: "thread-not-started",
      message: `the thread for background jobs cannot be started: ${messageOf(cause)}`,
      remedy: "check the limits of threads and memory, such as `ulimit -u`, TasksMax and pids.max",
      retryable: true,
      cause,
    });
  }
}
