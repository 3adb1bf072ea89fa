/** Requests for parcels in one kind of bucket. One slow request holds up every lane behind it, so a second one is sent. */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";

export interface CallTimes {
  /** A parcel that is not written or read by then is given up, and its bytes go over the connection between the brokers. */
  readonly deadlineMs: number;
  /** Undefined: no second request is sent. */
  readonly hedgeAfterMs: number | undefined;
  /** At most this part of all calls has a second request. */
  readonly hedgedShare: number;
}

/** A Trouble is a value here. `settled` resolves when no request of the call uses the caller's memory any more. */
export interface HedgedOutcome<Answer> {
  readonly answer: Answer | Trouble;
  readonly settled: Promise<unknown>;
}

const HEDGES_AT_ONCE = 10;
/** A large request gets time for its bytes at this rate. */
const BYTES_PER_MS = 50_000;

export function getTransferMs(sizeBytes: number): number {
  return Math.floor(sizeBytes / BYTES_PER_MS);
}

export class HedgedCalls {
  readonly #clock: Clock;
  readonly #times: CallTimes;
  #hedgesLeft = HEDGES_AT_ONCE;

  constructor(clock: Clock, times: CallTimes) {
    this.#clock = clock;
    this.#times = times;
  }

  /** Resolves with the first answer, or with a Trouble when all requests have failed or the deadline has passed. */
  call<Answer>(sizeBytes: number, request: (signal: AbortSignal, isSecond: boolean) => Promise<Answer>): Promise<HedgedOutcome<Answer>> {
    const { deadlineMs, hedgeAfterMs, hedgedShare } = this.#times;
    const { promise, resolve, reject } = Promise.withResolvers<HedgedOutcome<Answer>>();
    const ending = new AbortController();
    const requests: Promise<void>[] = [];
    let openCount = 0;
    let mayHedge = hedgeAfterMs !== undefined;
    let failure: Trouble | undefined;
    const end = (answer: Answer | Trouble): void => {
      for (const timer of timers) timer?.cancel();
      // An abort costs an exception with its stack.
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
      requests.push(request(ending.signal, requests.length > 0).then(onAnswer, onError));
    };
    const hedge = (): void => {
      mayHedge = false;
      if (this.#hedgesLeft >= 1) {
        this.#hedgesLeft -= 1;
        send();
      }
      endIfHopeless();
    };
    const giveUp = (): void =>
      end(failure ?? new Trouble({ code: "store-timeout", message: `no answer within ${deadlineMs} ms`, retryable: true }));
    const timers = [
      this.#clock.schedule(deadlineMs, giveUp),
      hedgeAfterMs === undefined ? undefined : this.#clock.schedule(hedgeAfterMs + getTransferMs(sizeBytes), hedge),
    ];
    this.#hedgesLeft = Math.min(HEDGES_AT_ONCE, this.#hedgesLeft + hedgedShare);
    send();
    return promise;
  }
}
