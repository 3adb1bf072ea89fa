/**
 * Retries failed object store calls, with exponential backoff and full jitter. It stops at an error that is not retryable, and when the
 * attempts, the deadline or the shared retry budget (`retry-budget.ts`) run out.
 *
 * One attempt does not get the whole deadline, so that a silent connection is abandoned in time to try another. While the store is
 * otherwise fast, stalled reads and uploads are aborted after 4 s (`hung-calls.ts`).
 *
 * `createOnce` is retried only if it certainly wrote nothing ("store-unavailable", "store-conflict"). After an unknown outcome, a retry
 * could find its own object and report it as somebody else's. So that error goes to the caller, who can compare the bytes.
 */
import { drawPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import type { Counter, Metrics } from "../telemetry/telemetry.ts";
import { HUNG_MS, HungCalls, wasGivenUpEarly } from "./hung-calls.ts";
import type { ObjectStore } from "./object-store.ts";
import type { RetryBudget } from "./retry-budget.ts";
import { countMovedBytes } from "./scheduled-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "./store-decorator.ts";

export interface RetryPolicy {
  /** The maximum number of attempts, including the first. */
  readonly maxAttempts: number;
  /** The backoff between retries. The n-th pause is uniformly random in [0, min(maxPauseMs, firstPauseMs * 2^(n-1))]. */
  readonly firstPauseMs: number;
  readonly maxPauseMs: number;
  /** The deadline of the whole call, including retries, if the caller sets none. */
  readonly defaultDeadlineMs: number;
  /**
   * The timeout of one attempt, to which a second is added for each 256 KiB that it transfers. The default is the deadline of the whole
   * call.
   */
  readonly attemptMs?: number;
}

export const DEFAULT_RETRY_POLICY: RetryPolicy = {
  maxAttempts: 6,
  firstPauseMs: 50,
  maxPauseMs: 2_000,
  defaultDeadlineMs: 30_000,
  attemptMs: 15_000,
};

const SLOWEST_BYTES_PER_SECOND = 262_144;

const CERTAINLY_NOT_APPLIED: ReadonlySet<string> = new Set([
  "store-unreachable",
  "store-unavailable",
  "store-conflict",
  "store-full",
  "store-credentials-expired",
  "store-credentials-unavailable",
  "store-credentials-unreachable",
  "store-credentials-timeout",
  "store-clock-skew",
]);

export class RetryingStore extends StoreDecorator {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #policy: RetryPolicy;
  readonly #budget: RetryBudget | undefined;
  readonly #retries: Counter | undefined;
  readonly #refused: Counter | undefined;
  readonly #hung = new HungCalls();

  /** Without a retry budget, only the limits of each call apply. */
  constructor(
    inner: ObjectStore,
    clock: Clock,
    random: Random,
    policy: RetryPolicy = DEFAULT_RETRY_POLICY,
    shared: { readonly budget?: RetryBudget; readonly metrics?: Metrics } = {},
  ) {
    super(inner);
    this.#clock = clock;
    this.#random = random;
    this.#policy = policy;
    const { budget, metrics } = shared;
    this.#budget = budget;
    this.#retries = metrics?.counter("weir_store_retries_total", "Retries of failed requests to the object store.");
    this.#refused = metrics?.counter(
      "weir_store_retries_refused_total",
      "Requests to the object store that were not retried at once because the retry budget was used up.",
    );
    if (budget === undefined) return;
    metrics?.observedGauge(
      "weir_store_retry_budget_ratio",
      "Remaining part of the retry budget, 0 to 1.",
      () => budget.tokens / budget.capacity,
    );
  }

  protected override async pass<Answer>(call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    const { operation, options } = call;
    const mayRetry = (trouble: Trouble): boolean =>
      operation === "createOnce" ? CERTAINLY_NOT_APPLIED.has(trouble.code) : trouble.retryable;
    const { maxAttempts, defaultDeadlineMs, attemptMs = Number.POSITIVE_INFINITY } = this.#policy;
    const endMs = this.#clock.monotonicMs() + (options?.deadlineMs ?? defaultDeadlineMs);
    const longestAttemptMs = attemptMs + (countMovedBytes(call) / SLOWEST_BYTES_PER_SECOND) * 1_000;
    let lastCost = 0;
    for (let attempt = 1; ; attempt++) {
      const sentMs = this.#clock.monotonicMs();
      const limitMs = attempt === 1 && this.#mayGiveUpEarly(call) ? HUNG_MS : longestAttemptMs;
      const deadlineMs = Math.max(1, Math.min(limitMs, endMs - sentMs));
      try {
        const value = await send({ deadlineMs });
        this.#hung.note(call, this.#clock.monotonicMs() - sentMs, true);
        this.#budget?.refund(lastCost);
        return value;
      } catch (error) {
        this.#hung.note(call, this.#clock.monotonicMs() - sentMs, false);
        options?.signal?.throwIfAborted();
        if (options?.isSingleAttempt === true) throw error;
        if (!(error instanceof Trouble) || !mayRetry(error) || attempt >= maxAttempts) throw error;
        const pauseMs = drawPauseMs(this.#policy, attempt, this.#random);
        if (this.#clock.monotonicMs() + pauseMs >= endMs) throw error;
        const cost = this.#budget === undefined || wasGivenUpEarly(error, deadlineMs) ? 0 : this.#budget.tryTake(error.code);
        if (cost === undefined) {
          this.#refused?.add(1);
          throw error;
        }
        lastCost = cost;
        this.#retries?.add(1);
        await this.#clock.sleep(pauseMs, options?.signal);
      }
    }
  }

  /**
   * Returns whether a stalled call may be aborted before its timeout. That requires that it can be retried, and that at least half of the
   * retry budget is left.
   */
  #mayGiveUpEarly(call: StoreCall): boolean {
    const hasRetry = call.options?.isSingleAttempt !== true && this.#policy.maxAttempts > 1;
    const hasBudget = this.#budget === undefined || 2 * this.#budget.tokens >= this.#budget.capacity;
    return hasRetry && hasBudget && this.#hung.mayGiveUpEarly(call);
  }
}
