/**
 * Finds out that this broker can do less than `broker.capacity` says. It is saturated if, in 20 of 30 s, its event loop was busy, or
 * producers waited for the network, the volume or room in the WAL. Its capacity is then the work that it did in that time.
 *
 * That work is only a lower bound of what the broker can do, so the lower capacity ends again:
 *
 * | After 10 s without overload, the broker    | The limit                  | The lower capacity ends                                        |
 * |--------------------------------------------|----------------------------|----------------------------------------------------------------|
 * | does as much work as in the overload       | is disproved: it has gone  | at once                                                        |
 * | does less, for example after moves         | may still be there         | after 20 s, then after 5 minutes, and twice as long each time  |
 *
 * Neighbours: `bottleneck.ts` counts the waits, and `cluster/load/health-watch.ts` reports the result to the balancer and autoscalers.
 */
import { longestPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { Admission } from "./admission.ts";
import { RESOURCES, type Resource } from "./bottleneck.ts";

const CAUSES = {
  "event-loop": "its event loop is 90 % busy",
  "wal-room": "appends wait for free space in its WAL",
  network: "producers wait for its network, or for the remote replica of its WAL",
  volume: "producers wait for the volume of its WAL",
} as const;

type Cause = keyof typeof CAUSES;

export interface SaturationOptions {
  /** `broker.capacity` */
  readonly statedCapacity: number;
  /** A capacity that the network or the volume has shown is at least this. */
  readonly leastCapacity: number;
  readonly admission: Pick<Admission, "waitedMs">;
  readonly processor: { readBusyMs(): number };
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
}

interface Limit {
  readonly cause: Cause;
  /** What the broker did while it was overloaded. */
  readonly work: number;
  readonly capacity: number;
  /** The network or the volume has shown it. */
  readonly isMeasured: boolean;
}

interface Sample {
  /** Undefined: the broker has kept up. */
  readonly cause: Cause | undefined;
  readonly work: number;
}

/** `busyMs` is the result of `readBusyMs` at `atMs`. */
export interface LoopTime {
  readonly atMs: number;
  readonly busyMs: number;
}

/** Code that is not compiled yet looks saturated and slow. */
const COLD_MS = 60_000;
const BUSY_SHARE = 0.9;
const WAITING_SHARE = 0.5;
/** In samples of 2 s. */
const SAMPLES = { window: 15, overloaded: 10 };
/** A busy event loop or a full WAL may have a cause other than the work. */
const LOWEST_SHARE = 0.25;
/** A limit that returns within `relapseMs` after its disproof is a relapse. */
const DISPROOF = { calmMs: 10_000, workShare: 0.95, relapseMs: 60_000 };
const FIRST_HOLD_MS = 20_000;
/** It takes 20 s to find an overload, so this one has lasted a minute at most. Clients that catch up after a hiccup cause it. */
const BRIEF_MS = 40_000;
/**
 * A broker or a volume recovers when its load has moved away, and must not get that load back every minute. So a verdict that returns
 * within an hour lasts for 5 minutes at least, and twice as long each time.
 */
export const RELAPSE = { withinMs: 3_600_000, firstPauseMs: 300_000, maxPauseMs: 3_600_000 };

export function wasLoopBusy(from: LoopTime, until: LoopTime): boolean {
  return until.busyMs - from.busyMs >= BUSY_SHARE * (until.atMs - from.atMs);
}

export class Saturation {
  readonly #options: SaturationOptions;
  readonly #warmFromMs: number;
  #last: LoopTime & Readonly<Record<Resource, number>>;
  #samples: Sample[] = [];
  #limit: Limit | undefined;
  #beganMs = 0;
  #overloadedMs = 0;
  #relapseCount = 0;
  #ended = { atMs: Number.NEGATIVE_INFINITY, isDisproved: false, wasHiccup: false };

  constructor(options: SaturationOptions) {
    this.#options = options;
    this.#last = this.#readTimes();
    this.#warmFromMs = this.#last.atMs + COLD_MS;
  }

  /** Undefined: the broker is not saturated. */
  get limit(): Pick<Limit, "capacity" | "isMeasured"> | undefined {
    return this.#limit;
  }

  /** The time since the last limit has ended, if it was brief or was disproved. Otherwise Infinity. */
  get sinceHiccupMs(): number {
    return this.#ended.wasHiccup ? this.#options.clock.monotonicMs() - this.#ended.atMs : Number.POSITIVE_INFINITY;
  }

  /** The broker had run for a minute at the last sample. Until then only waits for the network and the volume count. */
  get isWarm(): boolean {
    return this.#last.atMs >= this.#warmFromMs;
  }

  /** For /readyz and `weir cluster`. */
  get warning(): string | undefined {
    const limit = this.#limit;
    if (limit === undefined) return undefined;
    return `this broker has been saturated (${CAUSES[limit.cause]}), so its capacity counts as ${(limit.capacity / 1e6).toFixed(1)} MB/s`;
  }

  /** Call it every 2 s with the short average of the broker's work. A wait says nothing about this broker while `isStoreFailing`. */
  sample(work: number, { waitsForRoom, isStoreFailing }: { readonly waitsForRoom: boolean; readonly isStoreFailing: boolean }): void {
    const [last, now] = [this.#last, this.#readTimes()];
    this.#last = now;
    const awaited = RESOURCES.find((each) => now[each] - last[each] > WAITING_SHARE * (now.atMs - last.atMs));
    const cause = wasLoopBusy(last, now) ? "event-loop" : (awaited ?? (waitsForRoom ? "wal-room" : undefined));
    if (!this.isWarm && cause !== awaited) return;
    this.#samples = isStoreFailing ? [] : [...this.#samples.slice(1 - SAMPLES.window), { cause, work }];
    const overloaded = this.#samples.filter((sample) => sample.cause !== undefined);
    if (cause !== undefined) this.#overloadedMs = now.atMs;
    if (overloaded.length >= SAMPLES.overloaded) this.#lower(this.#measure(overloaded), now.atMs);
    else if (cause === undefined) this.#noteCalm(work, now.atMs);
  }

  #readTimes(): LoopTime & Readonly<Record<Resource, number>> {
    const { clock, processor, admission } = this.#options;
    return { atMs: clock.monotonicMs(), busyMs: processor.readBusyMs(), ...admission.waitedMs };
  }

  #measure(overloaded: readonly Sample[]): Limit {
    const { statedCapacity, leastCapacity } = this.#options;
    const cause = overloaded.at(-1)!.cause!;
    const isMeasured = cause === "network" || cause === "volume";
    // The average of the work lags behind a limit that has just shrunk.
    const counted = isMeasured ? overloaded.slice(-2) : overloaded;
    const work = counted.reduce((sum, sample) => sum + sample.work, 0) / counted.length;
    const lowest = isMeasured ? leastCapacity : Math.min(statedCapacity * LOWEST_SHARE, this.#limit?.capacity ?? statedCapacity);
    const capacity = Math.round(Math.min(statedCapacity, Math.max(work, lowest)));
    return { cause, work, capacity, isMeasured: isMeasured || this.#limit?.isMeasured === true };
  }

  #lower(limit: Limit, nowMs: number): void {
    const { statedCapacity, logger } = this.#options;
    if (this.#limit === undefined) {
      const isRelapse = nowMs - this.#ended.atMs < (this.#ended.isDisproved ? DISPROOF.relapseMs : RELAPSE.withinMs);
      this.#relapseCount = isRelapse ? this.#relapseCount + 1 : 0;
      this.#beganMs = nowMs;
    }
    const { cause, work, capacity } = limit;
    const message = `this broker is saturated: ${CAUSES[cause]}; the balancer and autoscalers count with a lower capacity`;
    if (this.#limit?.cause !== cause) logger.warn("broker.saturated", message, { cause, work: Math.round(work), capacity, statedCapacity });
    this.#limit = limit;
    this.#samples = [];
  }

  /** What the broker does without overload is not beyond its capacity. */
  #noteCalm(work: number, nowMs: number): void {
    const { statedCapacity, logger } = this.#options;
    const limit = this.#limit;
    if (limit === undefined) return;
    const calmMs = nowMs - this.#overloadedMs;
    const holdMs = this.#relapseCount === 0 ? FIRST_HOLD_MS : longestPauseMs(RELAPSE, this.#relapseCount);
    // A load that hovers at a real limit would disprove it again and again.
    const wasWronglyDisproved = this.#relapseCount > 0 && this.#ended.isDisproved;
    const isDisproved = calmMs >= DISPROOF.calmMs && work >= DISPROOF.workShare * limit.work && !wasWronglyDisproved;
    if (!isDisproved && calmMs < holdMs) {
      this.#limit = { ...limit, capacity: Math.min(statedCapacity, Math.max(limit.capacity, Math.round(work))) };
      return;
    }
    this.#limit = undefined;
    const wasBrief = this.#relapseCount === 0 && this.#overloadedMs - this.#beganMs <= BRIEF_MS;
    this.#ended = { atMs: nowMs, isDisproved, wasHiccup: isDisproved || wasBrief };
    const fields = { cause: limit.cause, saturatedMs: Math.round(nowMs - this.#beganMs), capacity: statedCapacity };
    logger.info("broker.unsaturated", "this broker keeps up again, and its whole capacity counts", fields);
  }
}
