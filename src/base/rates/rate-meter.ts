/**
 * A leaky bucket that measures whether events exceed a rate, averaged over a time window. After a period without events, a burst of the
 * rate times the window is allowed. For example, 10 a second over 5 s allows 50 at once.
 */

export class RateMeter {
  #level = 0;
  /** The rate at which the leaky bucket drains. It is infinite until `getRoom` is first called, so earlier events do not count. */
  #rate = Number.POSITIVE_INFINITY;
  #atMs: number;

  constructor(nowMs: number) {
    this.#atMs = nowMs;
  }

  count(nowMs: number, amount = 1): void {
    this.#settle(nowMs);
    this.#level += amount;
  }

  /**
   * Returns how much more may be used now without exceeding an average of `rate` a second over `windowS`. A negative result is the excess.
   */
  getRoom(nowMs: number, rate: number, windowS: number): number {
    this.#settle(nowMs);
    if (rate !== this.#rate) this.#level = 0;
    this.#rate = rate;
    return rate * windowS - this.#level;
  }

  /** Returns the time until `amount` more is allowed, or 0 if it is allowed now. */
  waitMs(nowMs: number, rate: number, windowS: number, amount = 1): number {
    const missing = amount - this.getRoom(nowMs, rate, windowS);
    return missing <= 0 ? 0 : (missing / rate) * 1000;
  }

  /** Returns whether the leaky bucket has drained completely, so that no past event counts any more. */
  isIdle(nowMs: number): boolean {
    this.#settle(nowMs);
    return this.#level === 0;
  }

  #settle(nowMs: number): void {
    if (nowMs > this.#atMs) this.#level = Math.max(0, this.#level - ((nowMs - this.#atMs) / 1000) * this.#rate);
    this.#atMs = nowMs;
  }
}
