/**
 * Limits how many requests all Iceberg tables together send at once to object stores and to an external catalog. The runtime allows a
 * process 256 concurrent HTTP requests. The cluster's object store and a WAL replica in a bucket may use 216 of them
 * (`objectstore/http/store-calls.ts`).
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { Semaphore } from "../../objectstore/semaphore.ts";

export const MAX_REQUESTS = 40;
/** The maximum number of concurrent requests for data files. The rest of `MAX_REQUESTS` is left for Iceberg commits and catalog readers. */
export const MAX_DATA_REQUESTS = 32;
export const MAX_WAIT_MS = 120_000;

export interface LimiterOptions {
  /** Whether the request transfers a Parquet file. */
  readonly isData?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export class RequestLimiter {
  readonly #clock: Clock;
  readonly #all = new Semaphore(MAX_REQUESTS);
  readonly #data = new Semaphore(MAX_DATA_REQUESTS);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Calls `request` once the limit on concurrent requests allows it. Rejects with the signal's reason if the wait is aborted, or with the
   * error "table-requests-busy" if the wait times out.
   */
  run<Result>(request: () => Promise<Result>, { isData = false, signal }: LimiterOptions = {}): Promise<Result> {
    const send = () => this.#hold(this.#all, signal, request);
    return isData ? this.#hold(this.#data, signal, send) : send();
  }

  async #hold<Result>(permits: Semaphore, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    signal?.throwIfAborted();
    if (!permits.tryTake()) {
      const timeout = new CallTimeout(this.#clock, MAX_WAIT_MS, signal, busy);
      await permits.take(timeout.signal).finally(() => timeout.dispose());
    }
    try {
      return await work();
    } finally {
      permits.give();
    }
  }
}

function busy(): Trouble {
  return new Trouble({
    code: "table-requests-busy",
    message: `a request for an Iceberg table has waited ${MAX_WAIT_MS / 1_000} s behind those of other tables`,
    remedy: "Check the network and the load of the tables' store and catalog.",
    retryable: true,
  });
}
