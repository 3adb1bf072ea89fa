/**
 * Limits all retries of one store together, so that a struggling store gets less load and not more. It is a token bucket, like the retry
 * quota of the AWS SDKs' standard mode. Each retry takes tokens, and more after a timeout. A call that succeeds at its first attempt adds
 * one token. A call that succeeds after retries returns the tokens of its last retry. Without tokens, only first attempts are made, so in
 * the long run at most one request in six is a retry.
 *
 * Time adds no tokens. So a store that never responds gets no more retries, however long the outage lasts. Callers that wait for the store
 * have their own backoff.
 */
const CAPACITY = 500;
const RETRY_COST = 5;
const TIMEOUT_RETRY_COST = 10;
const SUCCESS_REFUND = 1;

const TIMEOUTS: ReadonlySet<string> = new Set(["store-timeout", "store-unreachable"]);

export class RetryBudget {
  readonly capacity = CAPACITY;
  #tokens = CAPACITY;

  get tokens(): number {
    return this.#tokens;
  }

  /** Takes the tokens for a retry after the error `code`, and returns their number. Returns undefined if too few are left. */
  tryTake(code: string): number | undefined {
    const cost = TIMEOUTS.has(code) ? TIMEOUT_RETRY_COST : RETRY_COST;
    if (this.#tokens < cost) return undefined;
    this.#tokens -= cost;
    return cost;
  }

  /**
   * Refills the retry budget's token bucket after a successful call. `lastCost` is the number of tokens that the call's last retry took, or
   * 0 if it needed no retry.
   */
  refund(lastCost: number): void {
    this.#tokens = Math.min(CAPACITY, this.#tokens + (lastCost === 0 ? SUCCESS_REFUND : lastCost));
  }
}
