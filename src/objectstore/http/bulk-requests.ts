/**
 * Moves large ("bulk") object store transfers from the event loop to a worker thread, the job thread. Signing, retries, limits and error
 * handling stay on the event loop.
 *
 * Invariant: a store call resolves or rejects only after its work on the job thread has ended (`whenReturned`). After that, the job thread
 * neither reads the caller's bytes, nor writes to the caller's buffer `into`, nor begins to send the request.
 */
import type { Jobs, RunningJob } from "../../base/jobs.ts";
import type { Checksum } from "./checksums.ts";
import { ArrivedBody } from "./read-body.ts";
import type { Send } from "./send-request.ts";
import { TRANSFER_JOB, type TransferJob } from "./transfer-job.ts";

/**
 * The body size above which an upload is sent from a worker thread (the job thread) instead of the event loop. Moving a smaller upload
 * would gain little, because its fixed cost on the event loop exceeds the cost of sending its bytes.
 */
export const BULK_BYTES = 256 * 1024;

export class BulkRequests {
  readonly jobs: Pick<Jobs, "start">;
  /**
   * For each object store call, a promise for the end of all work that it has started on the job thread. The key is the call's abort
   * signal.
   */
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

  /**
   * Registers `step` as work on the job thread that uses a store call's memory. `signal` identifies the call. All such work must be
   * registered, so that the call waits for it before it ends and its memory is reused (`whenReturned`).
   */
  track<Result>(signal: AbortSignal | undefined, step: Promise<Result>): Promise<Result> {
    if (signal !== undefined) this.#steps.set(signal, Promise.allSettled([this.#steps.get(signal), step]));
    return step;
  }

  /**
   * Waits until the job thread has finished its work for a store call, and so no longer uses the call's memory. `signal` identifies the
   * call. Returns undefined if the call has started no work on that thread. Once the signal has aborted, the call can start no more.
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
