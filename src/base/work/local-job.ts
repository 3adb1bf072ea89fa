/**
 * Runs the steps of a background job on the current thread. That is either the broker's job thread, or the only thread of a process that
 * serves no clients.
 */
import { assert } from "../assert.ts";
import type { BlockJobs, JobKind, JobSteps, Jobs, RunningJob } from "../jobs.ts";

type Step = (input: unknown, signal: AbortSignal) => unknown;

const NEVER_ABORTED = new AbortController().signal;

export class LocalJob {
  readonly #begin: () => JobSteps;
  #job: JobSteps | undefined;
  #runningSteps = 0;
  #isClosed = false;

  /** `begin` creates the object that implements the job. It is not called until the job's first step runs. */
  constructor(begin: () => JobSteps) {
    this.#begin = begin;
  }

  /** Calls the job's method `name`, with the contract of `RunningJob.step`. */
  async step(name: string, input: unknown, signal = NEVER_ABORTED): Promise<unknown> {
    if (this.#isClosed) throw closedJob();
    this.#runningSteps += 1;
    try {
      this.#job ??= this.#begin();
      signal.throwIfAborted();
      const step = (this.#job as unknown as Record<string, Step | undefined>)[name];
      assert(step !== undefined, "a job has the step", name);
      return await step.call(this.#job, input, signal);
    } finally {
      this.#runningSteps -= 1;
      this.#endIfIdle();
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#endIfIdle();
  }

  #endIfIdle(): void {
    if (this.#isClosed && this.#runningSteps === 0) this.#job?.close();
  }
}

export function closedJob(): Error {
  return new Error("the job was closed");
}

/** Runs all steps on the caller's thread. `getTools` returns the dependencies of all job kinds. */
export function makeLocalJobs(blocks: BlockJobs, getTools: () => unknown): Jobs {
  return {
    ...pickBlockJobs(blocks),
    start: <Input, Job extends JobSteps>(kind: JobKind<Input, Job, never>, input: Input) =>
      new LocalJob(() => kind.begin(input, getTools() as never)) as RunningJob<Job>,
  };
}

export function pickBlockJobs(blocks: BlockJobs): BlockJobs {
  return {
    zstdCompressBlocks: blocks.zstdCompressBlocks.bind(blocks),
    unpackBlock: blocks.unpackBlock.bind(blocks),
    copySpans: blocks.copySpans.bind(blocks),
  };
}
