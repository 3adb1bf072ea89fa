/**
 * Hedges the object store requests that relay records between zones: if a request is slow, a duplicate is sent. A slow request would
 * otherwise delay all later records.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { whenSilent } from "../../base/waits/progress.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import type { StoreCallOptions } from "../../objectstore/object-store.ts";

export interface CallTimes {
  /**
   * The time without progress after which an object store request for relayed records is abandoned. The records are then sent directly
   * between the two brokers.
   */
  readonly deadlineMs: number;
  /**
   * If an object store request has not finished after this time, a duplicate (hedged) request is sent. If it is undefined, none is sent.
   */
  readonly hedgeAfterMs: number | undefined;
  /** The maximum fraction of calls for which a second, hedged request is sent. */
  readonly hedgedShare: number;
}

/**
 * The result of a hedged call to the object store. A Trouble is returned in `answer`, and not thrown. `settled` resolves when all requests
 * of the call have ended, so that the caller may reuse their memory.
 */
export interface HedgedOutcome<Answer> {
  readonly answer: Answer | Trouble;
  readonly settled: Promise<unknown>;
}

export type CallOptions = StoreCallOptions & { readonly signal: AbortSignal };

const HEDGES_AT_ONCE = 10;
/** The assumed transfer rate to the object store, 50 MB/s. A large request gets extra time at this rate before it counts as slow. */
const BYTES_PER_MS = 50_000;

export function getTransferMs(sizeBytes: number): number {
  return Math.floor(sizeBytes / BYTES_PER_MS);
}

export class HedgedCalls {
  readonly #clock: Clock;
  readonly #bandwidth: Bandwidth;
  readonly #times: CallTimes;
  #hedgesLeft = HEDGES_AT_ONCE;

  constructor({ clock, bandwidth }: { readonly clock: Clock; readonly bandwidth: Bandwidth }, times: CallTimes) {
    this.#bandwidth = bandwidth;
    this.#clock = clock;
    this.#times = times;
  }

  /**
   * Sends an object store request, and a duplicate if the first is slow or fails. Resolves with the first response, or with a Trouble when
   * all requests have failed or the deadline has passed.
   */
  call<Answer>(sizeBytes: number, request: (options: CallOptions, isSecond: boolean) => Promise<Answer>): Promise<HedgedOutcome<Answer>> {
    const { deadlineMs, hedgeAfterMs, hedgedShare } = this.#times;
    const { promise, resolve, reject } = Promise.withResolvers<HedgedOutcome<Answer>>();
    const ending = new AbortController();
    const progress = this.#bandwidth.watch("parcels", sizeBytes);
    const requests: Promise<void>[] = [];
    let openCount = 0;
    let mayHedge = hedgeAfterMs !== undefined;
    let failure: Trouble | undefined;
    const end = (answer: Answer | Trouble): void => {
      for (const timer of timers) timer?.cancel();
      // The abort signal is fired only if a request is still in flight. Aborting is costly, because it creates an exception with a stack
      // trace.
      if (openCount > 0) ending.abort();
      resolve({ answer, settled: Promise.all(requests) });
    };
    const endIfHopeless = (): void => {
      if (failure !== undefined && openCount === 0 && !mayHedge) end(failure);
    };
    const send = (): void => {
      openCount += 1;
      const onAnswer = (answer: Answer): void => {
        openCount -= 1;
        end(answer);
      };
      const onError = (error: unknown): void => {
        openCount -= 1;
        if (error instanceof Trouble) failure ??= error;
        else if (!ending.signal.aborted) reject(error);
        endIfHopeless();
      };
      const isSecond = requests.length > 0;
      const options = {
        signal: ending.signal,
        isAwaited: true,
        priority: "parcels",
        progress: isSecond ? progress.beginAttempt() : progress,
      } as const;
      requests.push(request(options, isSecond).then(onAnswer, onError));
    };
    const hedge = (): void => {
      mayHedge = false;
      if (this.#hedgesLeft >= 1 && (openCount === 0 || this.#bandwidth.hasRoom)) {
        this.#hedgesLeft -= 1;
        send();
      }
      endIfHopeless();
    };
    const giveUp = (): void =>
      end(failure ?? new Trouble({ code: "store-timeout", message: `no response within ${deadlineMs} ms`, retryable: true }));
    const timers = [
      whenSilent(this.#clock, progress, deadlineMs, giveUp),
      hedgeAfterMs === undefined ? undefined : this.#clock.schedule(hedgeAfterMs + getTransferMs(sizeBytes), hedge),
    ];
    this.#hedgesLeft = Math.min(HEDGES_AT_ONCE, this.#hedgesLeft + hedgedShare);
    send();
    return promise;
  }
}
