/**
 * The capacity of a saturated broker, and when it ends. The work that a broker did under strain is only a lower bound of what it can do.
 *
 * | After 10 s without strain, the broker      | The limit                  | The lower capacity ends                                        |
 * |--------------------------------------------|----------------------------|----------------------------------------------------------------|
 * | does as much work as it did under strain   | is disproved: it has gone  | at once                                                        |
 * | does less, for example after moves         | may still be there         | after 20 s, then after 5 minutes, and twice as long each time  |
 *
 * Without the longer holds, the balancer and autoscalers would bring a real overload back every minute.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { FRESH_MS, type Health } from "./load-report.ts";

export const STRAINS = {
  "event-loop": "its event loop is 90 % busy",
  "wal-room": "appends wait for free space in its WAL",
  network: "producers wait for its network, or for the remote replica of its WAL",
  volume: "producers wait for the volume of its WAL",
} as const;

export type Strain = keyof typeof STRAINS;

export interface Limit {
  readonly cause: Strain;
  /** What the broker did under strain. */
  readonly work: number;
  readonly capacity: number;
  /** The network or the volume has shown it. */
  readonly isMeasured: boolean;
}

const DISPROOF = { calmMs: 10_000, workShare: 0.95 };
const FIRST_HOLD_MS = 20_000;
/** It takes 20 s to find a strain, so this one has lasted a minute at most. Clients that catch up after a hiccup cause it. */
const BRIEF_MS = 40_000;
const RELAPSE_HOLD = { firstPauseMs: 300_000, maxPauseMs: 3_600_000 };
/** A limit that returns within this time is a relapse. */
const REMEMBER_MS = { disproved: 60_000, expired: 3_600_000 };

export class LoweredCapacity {
  readonly #statedCapacity: number;
  readonly #logger: Logger;
  #limit: Limit | undefined;
  #beganMs = 0;
  #strainedMs = 0;
  #relapseCount = 0;
  #ended = { atMs: Number.NEGATIVE_INFINITY, isDisproved: false, wasHiccup: false };

  constructor(statedCapacity: number, logger: Logger) {
    this.#statedCapacity = statedCapacity;
    this.#logger = logger;
  }

  get limit(): Limit | undefined {
    return this.#limit;
  }

  getHealth(nowMs: number): Pick<Health, "capacity" | "isSaturated" | "measuredShare" | "wasStrainHiccup"> {
    const limit = this.#limit;
    if (limit !== undefined) {
      const measuredShare = limit.isMeasured ? limit.capacity / this.#statedCapacity : undefined;
      return { capacity: limit.capacity, isSaturated: true, measuredShare };
    }
    const isNews = this.#ended.wasHiccup && nowMs - this.#ended.atMs <= FRESH_MS;
    return { capacity: this.#statedCapacity, isSaturated: false, ...(isNews ? { wasStrainHiccup: true } : {}) };
  }

  lower(limit: Limit, nowMs: number): void {
    if (this.#limit === undefined) {
      const isRelapse = nowMs - this.#ended.atMs < REMEMBER_MS[this.#ended.isDisproved ? "disproved" : "expired"];
      this.#relapseCount = isRelapse ? this.#relapseCount + 1 : 0;
      this.#beganMs = nowMs;
    }
    const { cause, work, capacity } = limit;
    const message = `this broker is saturated: ${STRAINS[cause]}; the balancer and autoscalers count with a lower capacity`;
    if (this.#limit?.cause !== cause)
      this.#logger.warn("broker.saturated", message, { cause, work: Math.round(work), capacity, statedCapacity: this.#statedCapacity });
    this.#limit = { ...limit, isMeasured: limit.isMeasured || this.#limit?.isMeasured === true };
    this.#strainedMs = nowMs;
  }

  noteStrain(nowMs: number): void {
    this.#strainedMs = nowMs;
  }

  /** What the broker does without strain is not beyond its capacity. */
  noteCalm(work: number, nowMs: number): void {
    const limit = this.#limit;
    if (limit === undefined) return;
    const calmMs = nowMs - this.#strainedMs;
    const holdMs = this.#relapseCount === 0 ? FIRST_HOLD_MS : longestPauseMs(RELAPSE_HOLD, this.#relapseCount);
    // A load that hovers at a real limit would disprove it again and again.
    const wasWronglyDisproved = this.#relapseCount > 0 && this.#ended.isDisproved;
    const isDisproved = calmMs >= DISPROOF.calmMs && work >= DISPROOF.workShare * limit.work && !wasWronglyDisproved;
    if (!isDisproved && calmMs < holdMs) {
      this.#limit = { ...limit, capacity: Math.min(this.#statedCapacity, Math.max(limit.capacity, Math.round(work))) };
      return;
    }
    this.#limit = undefined;
    const wasBrief = this.#relapseCount === 0 && this.#strainedMs - this.#beganMs <= BRIEF_MS;
    this.#ended = { atMs: nowMs, isDisproved, wasHiccup: isDisproved || wasBrief };
    const fields = { cause: limit.cause, saturatedMs: Math.round(nowMs - this.#beganMs), capacity: this.#statedCapacity };
    this.#logger.info("broker.unsaturated", "this broker keeps up again, and its whole capacity counts", fields);
  }
}
