/**
 * Tests whether a measured rate is really a limit of the volume. Regular write stalls do not prove that, because a CPU quota or a faulty
 * volume causes them under any load. So the broker stays below the rate for 4 s, and then lets the load through again. The rate is a limit
 * if the stalls stop during those 4 s, and return at once afterwards.
 *
 * For example, a volume stalls regularly at 500 IOPS. If that is its limit, it has no stalls at 425 IOPS, and stalls at 500 again in the
 * fifth second. If the cause was something else, it stalls at 425 IOPS too, or it serves the whole load in the fifth second.
 */
import type { Throttling } from "./throttle-detector.ts";

/**
 * How long the broker stays below a suspected rate limit of its volume, to see whether the write stalls end. The trial is short because the
 * suspicion may be wrong: a CPU quota also causes regular stalls (decision 0016).
 */
export const TRIAL_MS = 4_000;
/** Two measured rates count as the same volume limit if they differ by at most this share. */
const SAME_LIMIT_SHARE = 0.1;
/**
 * The broker tests whether its disk volume has a rate limit by slowing down its own I/O. To confirm the limit, the time that writes spend
 * stalled must fall below this fraction of what it was before.
 */
const HELPED_SHARE = 0.5;
/**
 * A more lenient test for the rate limit of a disk volume that throttles by queueing requests. In the test the broker slows down, and
 * normally the time in which writes stall must fall by half. On a queueing volume writes still wait behind reads, so a fall to below 75%
 * (`helpedShare`) is enough. A queue causes short stalls, so a volume counts as queueing if its stalls were observed within 1 s
 * (`mostSpanMs`).
 */
const QUEUE = { helpedShare: 0.75, mostSpanMs: 1_000 };
/**
 * To test whether its disk volume has a rate limit, the broker slows down and then resumes its full load. The limit is confirmed only if
 * writes soon stall again. The deadline for that is twice the period over which the earlier stalls were measured, plus this margin.
 */
const RETURN_MS = 500;

export function isSameLimit(rate: number, limit: number): boolean {
  return Math.abs(rate - limit) <= SAME_LIMIT_SHARE * limit;
}

export class LimitTrial {
  readonly rate: number;
  #isLimiting = true;
  #limitedUntilMs: number;
  /**
   * The broker tests whether its disk volume has a rate limit by slowing down its own I/O. If writes still stall for at least this fraction
   * of the time, slowing down has not helped, and the limit is not confirmed.
   */
  readonly #uselessShare: number;
  #stalledMs = 0;
  /**
   * How long the I/O rate has been near the suspected limit since the broker ended its trial slowdown and resumed its full load. Time at a
   * lower rate is not counted, because such a rate cannot reveal the limit.
   */
  #loadedMs = 0;

  constructor(nowMs: number, rate: number, { kind, spanMs, stalledShare }: Throttling) {
    this.rate = rate;
    this.#limitedUntilMs = nowMs + TRIAL_MS;
    this.#uselessShare = stalledShare * (kind === "queued" && spanMs < QUEUE.mostSpanMs ? QUEUE.helpedShare : HELPED_SHARE);
  }

  get isLimiting(): boolean {
    return this.#isLimiting;
  }

  noteStall(lengthMs: number): void {
    if (this.#isLimiting) this.#stalledMs += lengthMs;
  }

  /**
   * Advances the trial, in which the broker slows down and then resumes its full load to see whether the disk volume has a rate limit.
   * `loadedMs` is how long the I/O rate was near the suspected limit since the last call.
   */
  review(nowMs: number, loadedMs: number): void {
    if (!this.#isLimiting) this.#loadedMs += loadedMs;
    else if (nowMs >= this.#limitedUntilMs) this.#endLimiting(nowMs);
  }

  /**
   * Decides whether stalled writes confirm that the disk volume has a rate limit. The broker tests for such a limit by slowing down and
   * then resuming its full load. `delivered` is the I/O rate that the volume reached during the stalls. Stalls that overlap the slowdown
   * prove nothing, and give the result "paced".
   */
  judge(nowMs: number, delivered: number, { spanMs, stalledShare }: Throttling): "paced" | "confirmed" | "unconfirmed" {
    const isSame = isSameLimit(delivered, this.rate);
    // The broker is slowing down to test whether its disk volume has a rate limit. If writes still stall, and at a rate clearly below the
    // suspected limit, that limit is not the cause. The slowdown then ends early.
    if (this.#isLimiting && stalledShare >= this.#uselessShare && !isSame && delivered < this.rate) {
      this.#stalledMs = Number.POSITIVE_INFINITY;
      this.#endLimiting(nowMs);
    }
    if (this.#isLimiting || nowMs - spanMs < this.#limitedUntilMs) return "paced";
    const hasHelped = this.#stalledMs < this.#uselessShare * TRIAL_MS;
    return isSame && hasHelped && this.#loadedMs <= 2 * spanMs + RETURN_MS ? "confirmed" : "unconfirmed";
  }

  #endLimiting(nowMs: number): void {
    this.#isLimiting = false;
    this.#limitedUntilMs = nowMs;
  }
}
