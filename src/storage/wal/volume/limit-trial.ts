/**
 * Tests whether a measured rate is really a limit of the volume. Regular write stalls do not prove that, because a CPU quota or a faulty
 * volume causes them under any load. So the broker stays below the rate for 4 s, and then lets the load through again. The rate is a limit
 * if the stalls stop during those 4 s, and return at once afterwards.
 *
 * For example, a volume stalls regularly at 500 IOPS. If that is its limit, it has no stalls at 425 IOPS, and stalls at 500 again in the
 * fifth second. If the cause was something else, it stalls at 425 IOPS too, or it serves the whole load in the fifth second.
 */
import type { Throttling } from "./throttle-detector.ts";

export const TRIAL_MS = 4_000;
/** Two measured rates count as the same volume limit if they differ by at most this share. */
const SAME_LIMIT_SHARE = 0.1;
/** Slowing down counts as having helped if the time in write stalls falls below this share of what it was before. */
const HELPED_SHARE = 0.5;
/**
 * A volume that throttles by queueing improves less when the broker slows down, because writes still wait behind reads. So it gets a milder
 * `helpedShare`. That applies only if its stalls were measured within `mostSpanMs`, as is typical for a queue's short stalls.
 */
const QUEUE = { helpedShare: 0.75, mostSpanMs: 1_000 };
/**
 * A limit is confirmed only if the stalls return soon after the broker stops slowing down. "Soon" is twice the time that measuring the
 * stalls took, plus this margin.
 */
const RETURN_MS = 500;

export function isSameLimit(rate: number, limit: number): boolean {
  return Math.abs(rate - limit) <= SAME_LIMIT_SHARE * limit;
}

export class LimitTrial {
  readonly rate: number;
  #isPacing = true;
  #pacedUntilMs: number;
  /** If writes still stall for this share of the time while the broker slows down, slowing down has not helped. */
  readonly #uselessShare: number;
  #stalledMs = 0;
  /**
   * For how long the load has been near the suspected limit since the broker stopped slowing down. Only that time counts, because a lower
   * load cannot reveal the limit.
   */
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

  /** Advances the trial. `loadedMs` is how long the load was near the suspected limit since the last call. */
  review(nowMs: number, loadedMs: number): void {
    if (!this.#isPacing) this.#loadedMs += loadedMs;
    else if (nowMs >= this.#pacedUntilMs) this.#endPacing(nowMs);
  }

  /**
   * Decides whether new throttling at the rate `delivered` confirms the suspected limit. The result is "paced" if the broker was slowing
   * itself down during the measurement, which then proves nothing.
   */
  judge(nowMs: number, delivered: number, { spanMs, stalledShare }: Throttling): "paced" | "confirmed" | "unconfirmed" {
    const isSame = isSameLimit(delivered, this.rate);
    // The volume stalls about as much at a lower rate, so a rate limit is not the cause. The broker stops slowing down.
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
