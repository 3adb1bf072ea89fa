/**
 * Tests whether a rate is a limit of the volume. Regular stalls prove nothing, because a CPU quota or a troubled volume has them under any
 * load. So the broker keeps below the rate for 4 s, and then stops doing so. The rate is a limit if the stalls end in those seconds, and
 * return at once afterwards.
 *
 * Example: a volume stalls regularly at 500 IOPS. If it has that limit, it is calm at 425 IOPS, and stalls at 500 again in the fifth second.
 * If it had a hiccup, it stalls at 425 IOPS too, or it serves the whole load in the fifth second.
 */
import type { Throttling } from "./throttle-detector.ts";

export const TRIAL_MS = 4_000;
/** Two measurements that differ by less than this share are of the same limit. */
const SAME_LIMIT_SHARE = 0.1;
/** Pacing has helped if the volume stalls less than this share of what it did before. */
const HELPED_SHARE = 0.5;
/** In a volume that queues, writes still wait behind paced reads. Its stalls are short, so their measurement is quick. */
const QUEUE = { helpedShare: 0.75, mostSpanMs: 1_000 };
/** Stalls return at once if the load needs at most twice the span of their measurement for that, and so much more. */
const RETURN_MS = 500;

export function isSameLimit(rate: number, limit: number): boolean {
  return Math.abs(rate - limit) <= SAME_LIMIT_SHARE * limit;
}

export class LimitTrial {
  readonly rate: number;
  #isPacing = true;
  #pacedUntilMs: number;
  /** Pacing has not helped if the volume stalls for this share of the time. */
  readonly #uselessShare: number;
  #stalledMs = 0;
  /** For so long the load has been near the rate since the pacing ended. A volume without such a load cannot show its limit. */
  #loadedMs = 0;

  constructor(nowMs: number, rate: number, { kind, spanMs, stalledShare }: Throttling) {
    this.rate = rate;
    this.#pacedUntilMs = nowMs + TRIAL_MS;
    this.#uselessShare = stalledShare * (kind === "queued" && spanMs < QUEUE.mostSpanMs ? QUEUE.helpedShare : HELPED_SHARE);
  }

  get isPacing(): boolean {
    return this.#isPacing;
  }

  noteStall(lengthMs: number): void {
    if (this.#isPacing) this.#stalledMs += lengthMs;
  }

  /** `loadedMs`: the time near the rate since the last call. */
  review(nowMs: number, loadedMs: number): void {
    if (!this.#isPacing) this.#loadedMs += loadedMs;
    else if (nowMs >= this.#pacedUntilMs) this.#endPacing(nowMs);
  }

  /** The volume has throttled again, at the rate `delivered`. A rate that was measured under pacing says nothing about a limit. */
  judge(nowMs: number, delivered: number, { spanMs, stalledShare }: Throttling): "paced" | "confirmed" | "unconfirmed" {
    const isSame = isSameLimit(delivered, this.rate);
    // As many stalls at a lower rate have another cause.
    if (this.#isPacing && stalledShare >= this.#uselessShare && !isSame && delivered < this.rate) {
      this.#stalledMs = Number.POSITIVE_INFINITY;
      this.#endPacing(nowMs);
    }
    if (this.#isPacing || nowMs - spanMs < this.#pacedUntilMs) return "paced";
    const hasHelped = this.#stalledMs < this.#uselessShare * TRIAL_MS;
    return isSame && hasHelped && this.#loadedMs <= 2 * spanMs + RETURN_MS ? "confirmed" : "unconfirmed";
  }

  #endPacing(nowMs: number): void {
    this.#isPacing = false;
    this.#pacedUntilMs = nowMs;
  }
}
