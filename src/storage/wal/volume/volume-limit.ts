/**
 * One limit of a volume: operations or bytes for each second. A setting states it, or it is measured when the volume throttles.
 *
 * A new measurement holds for some seconds only, and leaves what was known before unchanged, unless it is confirmed (`limit-trial.ts`).
 *
 * A volume can be changed while it is in use. So while the load needs more than a confirmed limit, the allowed rate rises slowly. Then
 * either the volume throttles again, by little, and the next attempt comes later. Or the limit is passed and forgotten.
 */
import { isSameLimit, LimitTrial, TRIAL_MS } from "./limit-trial.ts";
import type { Throttling } from "./throttle-detector.ts";

/** The rest is left for header writes, and for what the volume counts differently. */
const STATED_SHARE = 0.95;
const MEASURED_SHARE = 0.85;
/** The load needs more if it uses this share of the allowed rate. */
const EXHAUSTED_SHARE = 0.9;
const NEAR_SHARE = 0.3;
const RISE = 1.05;
const FORGOTTEN_ABOVE = 1.15;
/** It counts from the start of the trial. */
const FIRST_PAUSE_MS = 8_000;
const LAST_PAUSE_MS = 600_000;
/** An assumed limit is kept for so many reviews that need more. A short catch-up then never meets the real limit. */
const PATIENT_REVIEWS = 40;
const HISTORY_MS = 10_000;
/** Longer than any burst that a volume allows. */
const SUSTAINED_REVIEWS = 6;

export interface VolumeLimitOptions {
  readonly stated: number | undefined;
  /** Until something is known. */
  readonly assumed: number;
  /** A volume that delivers less is failing, not throttling. */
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
  /** Oldest first. */
  #history: readonly { readonly atMs: number; readonly used: number }[] = [];

  constructor({ stated, assumed, lowest }: VolumeLimitOptions) {
    this.stated = stated;
    this.#lowest = lowest;
    this.#allowed = stated === undefined ? assumed * MEASURED_SHARE : stated * STATED_SHARE;
  }

  /** Undefined while it is only assumed. */
  get known(): number | undefined {
    return this.#trial?.isPacing ? this.#trial.rate : (this.stated ?? this.#measured);
  }

  get allowed(): number {
    return this.#trial?.isPacing ? this.#trial.rate * MEASURED_SHARE : this.#allowed;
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

  /** The volume has throttled at the rate `delivered`. */
  measure(nowMs: number, delivered: number, throttling: Throttling): void {
    const verdict = this.#trial?.judge(nowMs, delivered, throttling);
    if (this.stated !== undefined || verdict === "paced") return;
    const before = this.#measured;
    const limit = Math.max(delivered, this.#findSustained(nowMs), this.#lowest);
    const isSame = before !== undefined && isSameLimit(limit, before);
    // Stalls below the limit have another cause.
    if (isSame && this.#allowed < before) return;
    this.#trial = isSame || verdict === "confirmed" ? undefined : new LimitTrial(nowMs, limit, throttling);
    if (this.#trial !== undefined) return;
    this.#pauseMs = isSame ? Math.min(4 * this.#pauseMs, LAST_PAUSE_MS) : FIRST_PAUSE_MS;
    this.#riseFromMs = nowMs + this.#pauseMs - (isSame ? 0 : TRIAL_MS);
    this.#patientReviews = 0;
    this.#measured = limit;
    this.#allowed = limit * MEASURED_SHARE;
  }

  /** Some times a second, with the rate in the last `elapsedMs`. Only writes are watched for stalls, so a time without them proves nothing. */
  review(nowMs: number, elapsedMs: number, used: number, hasWrites: boolean): void {
    const wasPacing = this.#trial?.isPacing === true;
    this.#trial?.review(nowMs, hasWrites && used >= MEASURED_SHARE * this.#trial.rate ? elapsedMs : 0);
    if (this.stated !== undefined || !hasWrites) return;
    this.#history = [...this.#history.filter(({ atMs }) => nowMs - atMs <= HISTORY_MS), { atMs: nowMs, used }];
    if (wasPacing || nowMs < this.#riseFromMs || !this.isExhaustedBy(used)) return;
    const isAssumptionWrong = used > this.#allowed / MEASURED_SHARE;
    this.#patientReviews = isAssumptionWrong ? 0 : Math.max(0, this.#patientReviews - 1);
    if (this.#patientReviews > 0) return;
    this.#allowed = Math.max(this.#allowed, used) * RISE;
    if (this.#measured !== undefined && this.#findSustained(nowMs) > FORGOTTEN_ABOVE * this.#measured) this.#measured = undefined;
  }

  /** The limit is not below a rate that the volume has just kept up. */
  #findSustained(nowMs: number): number {
    const rates = this.#history.filter(({ atMs }) => nowMs - atMs <= HISTORY_MS).map(({ used }) => used);
    const runs = rates.slice(SUSTAINED_REVIEWS - 1).map((_, start) => Math.min(...rates.slice(start, start + SUSTAINED_REVIEWS)));
    return Math.max(0, ...runs);
  }
}
