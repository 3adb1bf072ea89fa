/**
 * A leaky bucket: measures whether events exceed a rate, on average over a window. After a quiet time, a window's worth may come at once.
 */

export class RateMeter {
  #level = 0;
  /** What the level falls by. Whatever came before the first rate is known is forgotten. */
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

  /** How long until `amount` more may come; 0: now. */
  waitMs(nowMs: number, rate: number, windowS: number, amount = 1): number {
    const missing = amount - this.getRoom(nowMs, rate, windowS);
    return missing <= 0 ? 0 : (missing / rate) * 1000;
  }

  /** Nothing is left of what has come. */
  isIdle(nowMs: number): boolean {
    this.#settle(nowMs);
    return this.#level === 0;
  }

  #settle(nowMs: number): void {
    if (nowMs > this.#atMs) this.#level = Math.max(0, this.#level - ((nowMs - this.#atMs) / 1000) * this.#rate);
    this.#atMs = nowMs;
  }
}
