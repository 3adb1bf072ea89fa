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
/**
 * To test a suspected volume limit, the broker slows down. That counts as having helped if the time in write stalls falls below this share
 * of what it was before.
 */
const HELPED_SHARE = 0.5;
/**
 * A suspected volume limit is tested by slowing down, which must reduce the time in write stalls. A volume that throttles by queueing
 * improves less, because writes still wait behind reads. Its stall time need only fall below 75% (`helpedShare`) of what it was. That
 * applies only if its stalls were measured within 1 s (`mostSpanMs`), as is typical for a queue's short stalls.
 */
const QUEUE = { helpedShare: 0.75, mostSpanMs: 1_000 };
/**
 * A suspected volume limit is tested by slowing down. It is confirmed only if write stalls return soon after the slowdown ends. "Soon" is
 * twice the time that measuring the stalls took, plus this margin.
 */
const RETURN_MS = 500;

export function isSameLimit(rate: number, limit: number): boolean {
  return Math.abs(rate - limit) <= SAME_LIMIT_SHARE * limit;
}

export class LimitTrial {
  readonly rate: number;
  #isPacing = true;
  #pacedUntilMs: number;
  /**
   * To test a suspected volume limit, the broker slows down. If writes then still stall for this share of the time, that has not helped.
   */
  readonly #uselessShare: number;
  #stalledMs = 0;
  /**
   * A suspected volume limit is tested by slowing down and then letting the load through again. This is how long the load has been near
   * that limit since the slowdown ended. A lower load cannot reveal the limit, so its time is not counted.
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

  /**
   * Advances the test of a suspected volume limit, in which the broker first slows down and then lets the load through again. `loadedMs` is
   * how long the load was near that limit since the last call.
   */
  review(nowMs: number, loadedMs: number): void {
    if (!this.#isPacing) this.#loadedMs += loadedMs;
    else if (nowMs >= this.#pacedUntilMs) this.#endPacing(nowMs);
  }

  /**
   * Decides whether new throttling confirms the suspected limit of the volume. `delivered` is the rate that the volume reached while it
   * throttled. The result is "paced" if the broker was slowing itself down during the measurement, which then proves nothing.
   */
  judge(nowMs: number, delivered: number, { spanMs, stalledShare }: Throttling): "paced" | "confirmed" | "unconfirmed" {
    const isSame = isSameLimit(delivered, this.rate);
    // Writes stall about as much although the broker has slowed down, so a rate limit of the volume is not the cause. The slowdown ends
    // early.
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
