/**
 * Protects against stale responses from a zombie broker. It proves that no failover had fenced this broker's WAL when a request arrived.
 * Only then may the broker respond from its memory. Either of two events is a proof:
 *
 * - A fencing check (a call of the option `confirm`) began after the request arrived, and has succeeded.
 * - The write of a WAL commit began after the request arrived, and has succeeded.
 *
 * For example, check 7 is running when a request arrives. Its success proves nothing, because a failover may have happened between its
 * start and the request. The request waits for check 8.
 *
 * Both proofs compare counters and not times, so they also hold on a machine that was paused together with its clocks. The clock only
 * limits the waits and the rate of checks.
 */
import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { RateMeter } from "../../base/rates/rate-meter.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { Lsn } from "../types.ts";
import type { Wal } from "./wal.ts";

/**
 * Identifies the moment at which a request arrived, by counters instead of a time. `callCount` counts the checks that the broker had begun
 * to find out whether a failover has fenced it. `submittedLsn` is the end of the commits that it had begun. Only the success of a later
 * check or commit proves that the broker was not fenced at that moment. It is safe to read the counters some time after the arrival.
 */
export interface Arrival {
  /**
   * The broker repeatedly checks that it has not been fenced. This is the number of checks that had begun when the request arrived. Only a
   * later check can prove that the broker was not fenced at that moment.
   */
  readonly callCount: number;
  readonly submittedLsn: Lsn;
}

export interface ConfirmationsOptions {
  readonly wal: Pick<Wal, "submittedLsn" | "onReleased">;
  /**
   * Checks that this broker is not fenced. It resolves only if no failover had fenced this broker's WAL when the call began, and rejects
   * otherwise.
   */
  readonly confirm: () => Promise<void>;
  /**
   * Returns true if a fencing check (`confirm`) currently needs requests to a bucket. Those cost money, so the rate of checks is then
   * limited.
   */
  readonly isBilled: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

/**
 * How long a request waits for proof that this broker is not fenced. It is shorter than the 5 s timeout of requests between brokers. The
 * documentation recommends the same 5 s for clients.
 */
export const CONFIRM_WITHIN_MS = 3_000;
/**
 * Limits how often this broker asks the bucket whether it has been fenced. The limit is per second, averaged over 10 s (BILLED_WINDOW_S).
 * Each check costs two GETs, so even clients that send requests in a loop cause at most 20 GETs a second.
 */
export const BILLED_CALLS_PER_S = 10;
export const BILLED_WINDOW_S = 10;
/**
 * The broker repeatedly checks that it has not been fenced. If a check gets no response within this time, another one may start, because
 * the first one's connection may be dead.
 */
const SLOW_CALL_MS = 500;
const MAX_OPEN_CALLS = 4;
const RETRY_MS = 100;

interface Waiter {
  readonly arrival: Arrival;
  readonly settle: (isConfirmed: boolean) => void;
}

export class Confirmations {
  readonly #options: ConfirmationsOptions;
  /**
   * The requests that wait for proof that this broker is not fenced. The set is bounded, because each connection has a limited number of
   * open requests.
   */
  readonly #waiters = new Set<Waiter>();
  readonly #billed: RateMeter;
  readonly #calls: Counter;
  readonly #timeouts: Counter;
  #callCount = 0;
  #openCalls = 0;
  /**
   * The broker repeatedly checks that it has not been fenced, and numbers the checks as they begin. This is the highest number among those
   * that have succeeded.
   */
  #confirmedCall = 0;
  #releasedLsn = 0;
  /**
   * While this timer runs, the broker begins no new check of whether a failover has fenced it. The timer is set while a check is in flight,
   * after a check has failed, or to limit the rate of checks.
   */
  #pause: TimerHandle | undefined;
  #lastFailure: string | undefined;

  constructor(options: ConfirmationsOptions) {
    const { wal, clock, metrics } = options;
    this.#options = options;
    this.#billed = new RateMeter(clock.monotonicMs());
    const { calls, timeouts } = declareConfirmationMetrics(metrics);
    this.#calls = calls;
    this.#timeouts = timeouts;
    wal.onReleased((releasedLsn) => {
      // A request counts as confirmed once a commit that began after its arrival is acknowledged. So `releasedLsn`, the end of the
      // acknowledged commits, must never be ahead of `submittedLsn`, the end of the begun commits. Otherwise a new request would be
      // confirmed at once, without any proof that the broker is not fenced.
      assert(releasedLsn <= wal.submittedLsn, "a release passes the submitted position", releasedLsn, wal.submittedLsn);
      this.#releasedLsn = releasedLsn;
      if (this.#waiters.size > 0) this.#settleConfirmed();
    });
  }

  noteArrival(): Arrival {
    return { callCount: this.#callCount, submittedLsn: this.#options.wal.submittedLsn };
  }

  /**
   * Resolves with true once it is proved that no failover had fenced this broker when the request arrived. Resolves with false if there is
   * no proof within 3 s (CONFIRM_WITHIN_MS). It never rejects.
   */
  confirm(arrival: Arrival = this.noteArrival()): Promise<boolean> {
    if (this.#isConfirmed(arrival)) return Promise.resolve(true);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const deadline = this.#options.clock.schedule(CONFIRM_WITHIN_MS, () => this.#giveUp(waiter));
    const waiter: Waiter = {
      arrival,
      settle: (isConfirmed) => {
        deadline.cancel();
        this.#waiters.delete(waiter);
        resolve(isConfirmed);
      },
    };
    this.#waiters.add(waiter);
    this.#callIfDue();
    return promise;
  }

  #isConfirmed({ callCount, submittedLsn }: Arrival): boolean {
    return this.#confirmedCall > callCount || this.#releasedLsn > submittedLsn;
  }

  #settleConfirmed(): void {
    for (const waiter of this.#waiters) if (this.#isConfirmed(waiter.arrival)) waiter.settle(true);
  }

  #giveUp(waiter: Waiter): void {
    const message =
      "this broker cannot confirm that it was not taken over (fenced by a failover), so a client request gets a retriable error";
    this.#timeouts.add(1);
    this.#options.logger.warn("broker.unconfirmed", message, { reason: this.#lastFailure ?? `no response in ${CONFIRM_WITHIN_MS} ms` });
    waiter.settle(false);
  }

  #callIfDue(): void {
    if (this.#waiters.size === 0 || this.#pause !== undefined || this.#openCalls >= MAX_OPEN_CALLS) return;
    if (this.#options.isBilled()) {
      const nowMs = this.#options.clock.monotonicMs();
      const waitMs = this.#billed.waitMs(nowMs, BILLED_CALLS_PER_S, BILLED_WINDOW_S);
      if (waitMs > 0) {
        this.#pauseFor(Math.ceil(waitMs));
        return;
      }
      this.#billed.count(nowMs);
    }
    this.#call().catch(this.#options.onBug);
  }

  async #call(): Promise<void> {
    const number = ++this.#callCount;
    const pause = this.#pauseFor(SLOW_CALL_MS);
    this.#openCalls += 1;
    this.#calls.add(1);
    try {
      await this.#options.confirm();
      this.#confirmedCall = Math.max(this.#confirmedCall, number);
      this.#lastFailure = undefined;
      this.#settleConfirmed();
      if (this.#pause === pause) this.#endPause();
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      this.#lastFailure = error.message;
      this.#pauseFor(RETRY_MS);
    }
    this.#openCalls -= 1;
    this.#callIfDue();
  }

  #pauseFor(delayMs: number): TimerHandle {
    this.#endPause();
    this.#pause = this.#options.clock.schedule(delayMs, () => {
      this.#pause = undefined;
      this.#callIfDue();
    });
    return this.#pause;
  }

  #endPause(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
  }
}

export function declareConfirmationMetrics(metrics: Metrics) {
  return {
    calls: metrics.counter("weir_confirmations_total", "Checks before a response that no failover has fenced this broker's WAL."),
    timeouts: metrics.counter(
      "weir_unconfirmed_answers_total",
      "Responses replaced by a retriable error because the broker could not confirm that no failover has fenced it.",
    ),
  };
}

/**
 * Builds a response from this broker's own state, which is stale if a failover has fenced the broker. So the response is returned only
 * after it is proved that the broker was not fenced. Without that proof, the call rejects with a retriable error. If `isSafeIfStale`
 * returns true for the response, no proof is needed.
 */
export async function answerConfirmed<Answer>(
  confirmations: Pick<Confirmations, "noteArrival" | "confirm">,
  makeAnswer: () => Answer | Promise<Answer>,
  isSafeIfStale: (answer: Answer) => boolean,
): Promise<Answer> {
  const arrival = confirmations.noteArrival();
  const answer = await makeAnswer();
  if (isSafeIfStale(answer) || (await confirmations.confirm(arrival))) return answer;
  throw new Trouble({ code: "broker-unconfirmed", message: "the broker cannot confirm that it was not taken over", retryable: true });
}
