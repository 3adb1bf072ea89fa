/**
 * Detects that this broker can do less than `broker.capacity` says, and lowers its capacity for a while. The broker is *overloaded* while
 * its event loop is busy, or while producers wait for the network, the volume or room in the WAL. It is *calm* otherwise.
 *
 *     +---------------+        overloaded in 20 of 30 s         +----------------+
 *     |               | --------------------------------------> |                |---+ overloaded in 20 of 30 s
 *     |    NORMAL     |                                         |   SATURATED    |   | again: the capacity is
 *     |               | <--- disproved: calm for 10 s, at ----- |                |<--+ measured again
 *     | the capacity  |      95 % of the overload's work        | the capacity   |
 *     | is as stated  |                                         | is the work of |
 *     |               | <--- expired: calm for the hold time -- | the overload   |
 *     +---------------+                                         +----------------+
 *
 * The work during the overload is only a lower bound of what the broker can do, so the limit ends again. It is *disproved* if the broker
 * does as much work without overload. If the broker does less, for example after partitions have moved, the limit may still exist. It then
 * expires after a hold time.
 *
 * A *relapse* is a new saturation within a minute of a disproof, or within an hour of an expiry. The hold time is 20 s at first. It is 5
 * minutes after a relapse, and doubles with each further one, up to an hour. A relapse after a disproof shows that the disproof was wrong,
 * so that saturation can only expire.
 *
 * A *hiccup* is a saturation that was disproved, or that was brief and no relapse.
 *
 * Neighbours: `bottleneck.ts` counts the waits, and `cluster/load/health-watch.ts` reports the result to the balancer and autoscalers.
 */
import type { Clock } from "../base/clock.ts";
import { HoldDown } from "../base/hold-down.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { Admission } from "./admission.ts";
import { RESOURCES, type Resource } from "./bottleneck.ts";
import type { IdleCores } from "./idle-cores.ts";

export const CAUSES = {
  "event-loop": "its event loop is 90 % busy",
  "wal-room": "appends wait for free space in its WAL",
  network: "producers wait for its network, or for the remote replica of its WAL",
  volume: "producers wait for the volume of its WAL",
} as const;

type Cause = keyof typeof CAUSES;

export interface SaturationOptions {
  /** The value of `broker.capacity`. */
  readonly statedCapacity: number;
  /** The lowest value to which the broker's capacity is reduced when producers wait for the network or the volume. */
  readonly leastCapacity: number;
  readonly admission: Pick<Admission, "waitedMs">;
  readonly processor: { readBusyMs(): number };
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly idleCores?: Pick<IdleCores, "sample" | "advice"> | undefined;
}

interface Limit {
  readonly cause: Cause;
  /** The broker's average load in bytes a second while it was overloaded. */
  readonly work: number;
  readonly capacity: number;
  /** True if the lowered capacity was measured while producers waited for the network or the volume. */
  readonly isMeasured: boolean;
}

type Overload = Pick<Limit, "cause" | "work">;

/** A reading of the event loop's total busy time (`busyMs`), taken at the time `atMs`. */
export interface LoopTime {
  readonly atMs: number;
  readonly busyMs: number;
}

/** The warm-up time after a start. Until the JIT has compiled its code, a broker looks saturated and slow. */
export const COLD_MS = 60_000;
/** A sample shows an overload if the event loop was busy for this share of its time. */
const BUSY_SHARE = 0.9;
/** A sample shows an overload if producers waited for one resource for more than this share of its time. */
const WAITING_SHARE = 0.5;
/** The broker is saturated if `overloaded` of the last `window` samples show an overload. A sample covers 2 s. */
const SAMPLES = { window: 15, overloaded: 10 };
/**
 * A busy event loop or a full WAL lowers the broker's capacity to no less than this share of `broker.capacity`, because either may have a
 * cause other than the load.
 */
const LOWEST_SHARE = 0.25;
/**
 * When an overloaded broker may restore its full capacity early. It must have had no overload for `calmMs`, and now handle `workShare` of
 * the load that had overloaded it. If it is overloaded again within `relapseMs`, its capacity stays lowered for longer the next time.
 */
export const DISPROOF = { calmMs: 10_000, workShare: 0.95, relapseMs: 60_000 };
/**
 * How long a broker must be without overload before its full capacity is restored. A longer time applies if its capacity was also lowered
 * shortly before.
 */
const FIRST_HOLD_MS = 20_000;
/**
 * An overload counts as brief if it ends within this time after it was detected. Detection takes 20 s, so it has then lasted a minute at
 * most. Clients that catch up after a short stall cause such an overload.
 */
const BRIEF_MS = 40_000;
/**
 * The backoff for restoring a broker's capacity after repeated overloads. An overloaded broker or volume recovers as soon as its load has
 * moved away, and must not get that load back every minute. So if the overload returns within an hour, the capacity stays lowered until
 * there has been no overload for 5 minutes. That time doubles with each further repeat.
 */
export const RELAPSE = { withinMs: 3_600_000, firstPauseMs: 300_000, maxPauseMs: 3_600_000 };

export function wasLoopBusy(from: LoopTime, until: LoopTime): boolean {
  return until.busyMs - from.busyMs >= BUSY_SHARE * (until.atMs - from.atMs);
}

/** The recent samples of a broker. A sample without an overload is undefined. */
export class SampleWindow<Sample> {
  #samples: (Sample | undefined)[] = [];

  /** Adds a sample. If the broker is now saturated, it returns the samples with an overload, and empties the window. */
  add(sample: Sample | undefined): Sample[] | undefined {
    this.#samples = [...this.#samples.slice(1 - SAMPLES.window), sample];
    const overloaded = this.#samples.filter((each) => each !== undefined);
    if (overloaded.length < SAMPLES.overloaded) return undefined;
    this.clear();
    return overloaded;
  }

  clear(): void {
    this.#samples = [];
  }
}

export class Saturation {
  readonly #options: SaturationOptions;
  readonly #warmFromMs: number;
  #last: LoopTime & Readonly<Record<Resource, number>>;
  readonly #window = new SampleWindow<Overload>();
  #limit: Limit | undefined;
  #beganMs = 0;
  #overloadedMs = 0;
  readonly #holdDown = new HoldDown({ firstHoldMs: FIRST_HOLD_MS, relapse: RELAPSE });
  #ended = { atMs: Number.NEGATIVE_INFINITY, isDisproved: false, wasHiccup: false };

  constructor(options: SaturationOptions) {
    this.#options = options;
    this.#last = this.#readTimes();
    this.#warmFromMs = this.#last.atMs + COLD_MS;
  }

  /** The lowered capacity, or undefined if the broker is not saturated. */
  get limit(): Pick<Limit, "capacity" | "isMeasured"> | undefined {
    return this.#limit;
  }

  /**
   * The time since the broker's full capacity was restored after a harmless overload. It is Infinity unless the last overload was harmless,
   * which means that it was brief, or that the broker later handled the same load without overload.
   */
  get sinceHiccupMs(): number {
    return this.#ended.wasHiccup ? this.#options.clock.monotonicMs() - this.#ended.atMs : Number.POSITIVE_INFINITY;
  }

  /**
   * True if the broker had run for a minute at the last sample. Until then, only waits for the network and the volume count as overload.
   */
  get isWarm(): boolean {
    return this.#last.atMs >= this.#warmFromMs;
  }

  /** The warning that /readyz and `weir cluster` show. */
  get warning(): string | undefined {
    const limit = this.#limit;
    if (limit === undefined) return undefined;
    const saturated = `this broker has been saturated (${CAUSES[limit.cause]})`;
    return `${saturated}, so its capacity counts as ${(limit.capacity / 1e6).toFixed(1)} MB/s${this.#advise(limit.cause)}`;
  }

  #advise(cause: Cause): string {
    const advice = cause === "event-loop" ? this.#options.idleCores?.advice : undefined;
    return advice === undefined ? "" : `; ${advice}`;
  }

  /**
   * Takes one sample of whether the broker is overloaded. Call it every 2 s, with the short-term average of the broker's load as `work`.
   * While the object store is failing, all samples are discarded, because producers then wait through no fault of this broker.
   */
  sample(work: number, { waitsForRoom, isStoreFailing }: { readonly waitsForRoom: boolean; readonly isStoreFailing: boolean }): void {
    const [last, now] = [this.#last, this.#readTimes()];
    this.#last = now;
    const awaited = RESOURCES.find((each) => now[each] - last[each] > WAITING_SHARE * (now.atMs - last.atMs));
    const cause = wasLoopBusy(last, now) ? "event-loop" : (awaited ?? (waitsForRoom ? "wal-room" : undefined));
    this.#options.idleCores?.sample(cause === "event-loop");
    if (!this.isWarm && cause !== awaited) return;
    if (isStoreFailing) this.#window.clear();
    const overloaded = isStoreFailing ? undefined : this.#window.add(cause && { cause, work });
    if (cause !== undefined) this.#overloadedMs = now.atMs;
    if (overloaded !== undefined) this.#lower(this.#measure(overloaded), now.atMs);
    else if (cause === undefined) this.#noteCalm(work, now.atMs);
  }

  #readTimes(): LoopTime & Readonly<Record<Resource, number>> {
    const { clock, processor, admission } = this.#options;
    return { atMs: clock.monotonicMs(), busyMs: processor.readBusyMs(), ...admission.waitedMs };
  }

  #measure(overloaded: readonly Overload[]): Limit {
    const { statedCapacity, leastCapacity } = this.#options;
    const { cause } = overloaded.at(-1)!;
    const isMeasured = cause === "network" || cause === "volume";
    // If the network or the volume is the limit, use only the last two samples. `work` is a moving average, so older samples are too high
    // if that limit has just dropped.
    const counted = isMeasured ? overloaded.slice(-2) : overloaded;
    const work = counted.reduce((sum, sample) => sum + sample.work, 0) / counted.length;
    const lowest = isMeasured ? leastCapacity : Math.min(statedCapacity * LOWEST_SHARE, this.#limit?.capacity ?? statedCapacity);
    const capacity = Math.round(Math.min(statedCapacity, Math.max(work, lowest)));
    return { cause, work, capacity, isMeasured: isMeasured || this.#limit?.isMeasured === true };
  }

  #lower(limit: Limit, nowMs: number): void {
    const { statedCapacity, logger } = this.#options;
    if (this.#limit === undefined) {
      this.#holdDown.expire(nowMs, this.#ended.isDisproved ? DISPROOF.relapseMs : RELAPSE.withinMs);
      this.#holdDown.begin();
      this.#beganMs = nowMs;
    }
    const { cause, work, capacity } = limit;
    const effect = "; the balancer and autoscalers count with a lower capacity";
    const message = `this broker is saturated: ${CAUSES[cause]}${effect}${this.#advise(cause)}`;
    const fields = { cause, work: Math.round(work), capacity, statedCapacity };
    if (this.#limit?.cause !== cause) logger.warn("broker.saturated", message, fields);
    this.#limit = limit;
  }

  /**
   * Handles a sample that shows no overload while the broker's capacity is lowered. The full capacity is restored if the broker now handles
   * about the load that once overloaded it, or has had no overload for long enough. Otherwise the capacity is raised to at least `work`,
   * the current load.
   */
  #noteCalm(work: number, nowMs: number): void {
    const { statedCapacity, logger } = this.#options;
    const limit = this.#limit;
    if (limit === undefined) return;
    const calmMs = nowMs - this.#overloadedMs;
    const { holdMs, isRelapse } = this.#holdDown;
    // The capacity is normally restored early if the broker handles the same load again without overload. But if that was done last time
    // and the overload returned, the broker must wait for the whole `holdMs`. Otherwise a load that hovers at a real limit would have the
    // capacity lowered and restored again and again.
    const wasWronglyDisproved = isRelapse && this.#ended.isDisproved;
    const isDisproved = calmMs >= DISPROOF.calmMs && work >= DISPROOF.workShare * limit.work && !wasWronglyDisproved;
    if (!isDisproved && calmMs < holdMs) {
      this.#limit = { ...limit, capacity: Math.min(statedCapacity, Math.max(limit.capacity, Math.round(work))) };
      return;
    }
    this.#limit = undefined;
    this.#holdDown.end(nowMs);
    const wasBrief = !isRelapse && this.#overloadedMs - this.#beganMs <= BRIEF_MS;
    this.#ended = { atMs: nowMs, isDisproved, wasHiccup: isDisproved || wasBrief };
    const fields = { cause: limit.cause, saturatedMs: Math.round(nowMs - this.#beganMs), capacity: statedCapacity };
    logger.info("broker.unsaturated", "this broker keeps up again, and its whole capacity counts", fields);
  }
}
