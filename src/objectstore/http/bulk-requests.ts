/**
 * Moves large (*bulk*) object store transfers off the event loop. Signatures, retries, limits and error handling stay on it.
 *
 * Invariant: a call of the store settles only after its steps (`whenReturned`). Then no job reads its bytes, writes to its `into`, or
 * begins to send it.
 */
import type { Jobs, RunningJob } from "../../base/jobs.ts";
import type { Checksum } from "./checksums.ts";
import { ArrivedBody } from "./read-body.ts";
import type { Send } from "./send-request.ts";
import { TRANSFER_JOB, type TransferJob } from "./transfer-job.ts";

/** The body size above which a write is a bulk transfer. A shorter body costs the event loop less than the request itself. */
export const BULK_BYTES = 256 * 1024;

export class BulkRequests {
  readonly jobs: Pick<Jobs, "start">;
  /** The job steps of each store call, keyed by the call's abort signal. */
  readonly #steps = new WeakMap<AbortSignal, Promise<unknown>>();
  #job: RunningJob<TransferJob> | undefined;

  constructor(jobs: Pick<Jobs, "start">) {
    this.jobs = jobs;
  }

  /** Returns a function that sends one request on the job thread. The body of a successful response is read into `into`. */
  makeSend(into: Uint8Array | undefined): Send {
    return async (request, content, signal, { ca } = {}) => {
      const { body, receivedBytes, headers, ...status } = await this.track(
        signal,
        this.#getJob().step("send", { request, content, ca, into }, signal),
      );
      return { ...status, headers: new Headers(headers), body: new ArrivedBody({ bytes: body, receivedBytes }) };
    };
  }

  sum(bytes: Uint8Array, { name }: Checksum): Promise<string> {
    return this.#getJob().step("sum", { name, bytes });
  }

  /** Must be called for each job step that borrows the caller's memory, so that `whenReturned` waits for it. */
  track<Result>(signal: AbortSignal | undefined, step: Promise<Result>): Promise<Result> {
    if (signal !== undefined) this.#steps.set(signal, Promise.allSettled([this.#steps.get(signal), step]));
    return step;
  }

  /**
   * Returns a promise for the end of the call's job steps, or undefined if it has made none. Once its signal has aborted, a call can make
   * no further step.
   */
  whenReturned(signal: AbortSignal): Promise<unknown> | undefined {
    return this.#steps.get(signal);
  }

  close(): void {
    this.#job?.close();
    this.#job = undefined;
  }

  #getJob(): RunningJob<TransferJob> {
    this.#job ??= this.jobs.start(TRANSFER_JOB, undefined);
    return this.#job;
  }
}
