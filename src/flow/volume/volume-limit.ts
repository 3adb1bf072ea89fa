/**
 * Tracks one limit of a volume, either its IOPS or its throughput. The limit is configured, or is measured when the volume throttles.
 *
 * A new measurement applies for a few seconds only. It replaces the previous limit only if a trial confirms it (`limit-trial.ts`).
 *
 * A volume can be upgraded while it is in use. So while the load needs more than the measured limit, the allowed rate rises slowly. If the
 * volume throttles at the same rate again, the next attempt comes later. If it sustains a clearly higher rate, the old limit is forgotten.
 */
import { isSameLimit, LimitTrial, TRIAL_MS } from "./limit-trial.ts";
import type { Throttling } from "./throttle-detector.ts";

/**
 * If the operator has configured the disk's IOPS or throughput limit, the WAL uses this share of it. The rest is left for writes of the
 * WAL's header, and for operations that the disk counts differently than the broker does.
 */
const STATED_SHARE = 0.95;
/** The fraction of the disk's IOPS or throughput limit that the WAL uses, if that limit was measured or assumed rather than configured. */
const MEASURED_SHARE = 0.85;
/**
 * The broker caps its own IOPS and throughput on the WAL's disk. A load that reaches this share of a cap counts as needing a higher cap.
 */
const EXHAUSTED_SHARE = 0.9;
/** A measured IOPS or throughput counts as near the broker's own cap on the volume if the two differ by at most this share of the cap. */
const NEAR_SHARE = 0.3;
/** The factor by which the broker raises its own cap on the volume's IOPS or throughput in one step, while the load needs more. */
const RISE = 1.05;
/** A measured limit is forgotten when the volume has sustained more than this multiple of it. */
const FORGOTTEN_ABOVE = 1.15;
/**
 * After the broker has measured the disk's IOPS or throughput limit, it waits this long before it tries to exceed that limit. The wait
 * includes the 4 s test in which the broker stays below the limit to confirm it.
 */
const FIRST_PAUSE_MS = 8_000;
/**
 * The longest wait before the broker tries to exceed the volume's measured IOPS or throughput limit. The wait quadruples each time that the
 * volume throttles at the same limit again.
 */
const LAST_PAUSE_MS = 600_000;
/**
 * While the disk's real IOPS or throughput limit is unknown, the broker caps itself below the limit of an AWS gp3 volume. It raises that
 * cap only after the load has reached it in this many measurements (about 10 s). So a short burst of reads by lagging consumers does not
 * make the disk throttle.
 */
const PATIENT_REVIEWS = 40;
/** The time for which measurements are kept, to find the rate that the volume has sustained. */
const HISTORY_MS = 10_000;
/**
 * A disk has sustained an IOPS or throughput rate if it reached the rate in this many consecutive measurements (about 1.5 s). That is
 * longer than any burst that a cloud volume allows above its limit.
 */
const SUSTAINED_REVIEWS = 6;

export interface VolumeLimitOptions {
  readonly stated: number | undefined;
  /** The IOPS or throughput limit that the broker assumes for the disk as long as none is configured or measured. */
  readonly assumed: number;
  /** The lowest IOPS or throughput that the broker accepts as a disk's measured limit. A slower disk is failing, not throttling. */
  readonly lowest: number;
}

export class VolumeLimit {
  readonly stated: number | undefined;
  readonly #lowest: number;
  #measured: number | undefined;
  #allowed: number;
  #trial: LimitTrial | undefined;
  #pauseMs = FIRST_PAUSE_MS;
  #riseFromMs = 0;
  #patientReviews = PATIENT_REVIEWS;
  /** The IOPS or throughput that the broker used on the volume in each measurement of the last 10 s, oldest first. */
  #history: readonly { readonly atMs: number; readonly used: number }[] = [];

  constructor({ stated, assumed, lowest }: VolumeLimitOptions) {
    this.stated = stated;
    this.#lowest = lowest;
    this.#allowed = stated === undefined ? assumed * MEASURED_SHARE : stated * STATED_SHARE;
  }

  /**
   * The disk's IOPS or throughput limit, as the operator has configured it or the broker has measured it. Undefined if neither has
   * happened.
   */
  get known(): number | undefined {
    return this.#trial?.isLimiting ? this.#trial.rate : (this.stated ?? this.#measured);
  }

  get allowed(): number {
    return this.#trial?.isLimiting ? this.#trial.rate * MEASURED_SHARE : this.#allowed;
  }

  isExhaustedBy(used: number): boolean {
    return used >= EXHAUSTED_SHARE * this.allowed;
  }

  isNear(rate: number): boolean {
    return Math.abs(rate - this.allowed) <= NEAR_SHARE * this.allowed;
  }

  noteStall(lengthMs: number): void {
    this.#trial?.noteStall(lengthMs);
  }

  /**
   * Records that the disk throttled I/O at the IOPS or throughput `delivered`. The first time, the broker tests whether this rate is the
   * disk's limit: it stays below the rate for a few seconds, and then speeds up. If the disk throttles at the same rate again, the limit is
   * confirmed.
   */
  measure(nowMs: number, delivered: number, throttling: Throttling): void {
    const verdict = this.#trial?.judge(nowMs, delivered, throttling);
    if (this.stated !== undefined || verdict === "paced") return;
    const before = this.#measured;
    const limit = Math.max(delivered, this.#findSustained(nowMs), this.#lowest);
    const isSame = before !== undefined && isSameLimit(limit, before);
    // Disk writes were slow, although the broker was keeping below the disk's measured IOPS or throughput limit. So throttling by the disk
    // cannot be the cause, and the measured limit stays unchanged.
    if (isSame && this.#allowed < before) return;
    this.#trial = isSame || verdict === "confirmed" ? undefined : new LimitTrial(nowMs, limit, throttling);
    if (this.#trial !== undefined) return;
    this.#pauseMs = isSame ? Math.min(4 * this.#pauseMs, LAST_PAUSE_MS) : FIRST_PAUSE_MS;
    this.#riseFromMs = nowMs + this.#pauseMs - (isSame ? 0 : TRIAL_MS);
    this.#patientReviews = 0;
    this.#measured = limit;
    this.#allowed = limit * MEASURED_SHARE;
  }

  /**
   * Raises the broker's own cap on the disk's IOPS or throughput if the load needs more. It is called a few times a second. `used` is the
   * rate during the last `elapsedMs`. A period without writes leaves the cap unchanged, because only writes reveal throttling by the disk.
   */
  review(nowMs: number, elapsedMs: number, used: number, hasWrites: boolean): void {
    const wasLimiting = this.#trial?.isLimiting === true;
    this.#trial?.review(nowMs, hasWrites && used >= MEASURED_SHARE * this.#trial.rate ? elapsedMs : 0);
    if (this.stated !== undefined || !hasWrites) return;
    this.#history = [...this.#history.filter(({ atMs }) => nowMs - atMs <= HISTORY_MS), { atMs: nowMs, used }];
    if (wasLimiting || nowMs < this.#riseFromMs || !this.isExhaustedBy(used)) return;
    const isAssumptionWrong = used > this.#allowed / MEASURED_SHARE;
    this.#patientReviews = isAssumptionWrong ? 0 : Math.max(0, this.#patientReviews - 1);
    if (this.#patientReviews > 0) return;
    this.#allowed = Math.max(this.#allowed, used) * RISE;
    if (this.#measured !== undefined && this.#findSustained(nowMs) > FORGOTTEN_ABOVE * this.#measured) this.#measured = undefined;
  }

  /**
   * Returns the highest IOPS or throughput that the volume has kept up for about 1.5 s within the last 10 s. The volume's real limit is at
   * least that high.
   */
  #findSustained(nowMs: number): number {
    const rates = this.#history.filter(({ atMs }) => nowMs - atMs <= HISTORY_MS).map(({ used }) => used);
    const runs = rates.slice(SUSTAINED_REVIEWS - 1).map((_, start) => Math.min(...rates.slice(start, start + SUSTAINED_REVIEWS)));
    return Math.max(0, ...runs);
  }
}
