/** Measures the recent usage of client quotas, for each set of clients that share a quota. */
import { RateMeter } from "../base/rates/rate-meter.ts";

/**
 * Idle rate meters are removed when there are this many meters, and after that whenever their number has doubled. Each client id can have
 * its own meter and clients choose their ids, so the number would otherwise grow without limit.
 */
const MIN_SWEEP = 1_000;

export class QuotaMeters {
  readonly #meters = new Map<string, RateMeter>();
  #sweepAt = MIN_SWEEP;

  get size(): number {
    return this.#meters.size;
  }

  get(key: string, nowMs: number): RateMeter {
    const known = this.#meters.get(key);
    if (known !== undefined) return known;
    if (this.#meters.size >= this.#sweepAt) this.#sweep(nowMs);
    const meter = new RateMeter(nowMs);
    this.#meters.set(key, meter);
    return meter;
  }

  #sweep(nowMs: number): void {
    for (const [key, meter] of this.#meters) if (meter.isIdle(nowMs)) this.#meters.delete(key);
    this.#sweepAt = Math.max(MIN_SWEEP, 2 * this.#meters.size);
  }
}
