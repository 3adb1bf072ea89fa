/** Computes the metrics for autoscalers from all brokers' load: utilization and wanted brokers, for the cluster and each zone. */
import { type ClusterStats, type ScalingStats, TARGET_USE } from "./load-report.ts";

export interface ScaledBroker {
  readonly zone: string | undefined;
  readonly work: number;
  /**
   * The broker's load in bytes a second, with a cap on each partition's contribution. A hot partition cannot be split, so its load above
   * the cap is no reason to add brokers. See `WorkTotals.divisibleWork`.
   */
  readonly divisibleWork: number;
  readonly capacity: number;
  readonly isMarked: boolean;
  /**
   * `isSaturated` means that the broker reports a lowered capacity because it could not keep up. `wasStrainHiccup` means that it has just
   * stopped doing so, because the overload was brief or its cause has gone.
   */
  readonly isSaturated?: boolean | undefined;
  readonly wasStrainHiccup?: boolean | undefined;
}

type Scaled = NonNullable<ClusterStats["scaling"]>;

export class Scaling {
  readonly #windowMs: number;
  readonly #inherited: Scaled | undefined;
  /** The recent numbers of wanted brokers, by zone. The whole cluster has the key undefined. */
  #windows = new Map<string | undefined, Window>();

  /**
   * `inherited` has the last autoscaling stats from the broker that computed them before this one. If it is undefined, the number of wanted
   * brokers starts at the present number of brokers.
   */
  constructor(windowMs: number, inherited: Scaled | undefined) {
    this.#windowMs = windowMs;
    this.#inherited = inherited;
  }

  /** Returns the utilization and the number of wanted brokers, for the cluster and each zone. `brokers` must not be empty. */
  update(brokers: readonly ScaledBroker[], nowMs: number): Scaled {
    const windows = new Map<string | undefined, Window>();
    const isLowered = brokers.some(({ isSaturated }) => isSaturated);
    const statsOf = (zone: string | undefined, members: readonly ScaledBroker[]): ScalingStats => {
      const inherited = zone === undefined ? this.#inherited?.cluster : this.#inherited?.zones.get(zone);
      const window =
        this.#windows.get(zone) ??
        new Window(this.#windowMs, inherited?.brokersWanted ?? members.length, nowMs - (inherited?.wantedAgoMs ?? 0));
      windows.set(zone, window);
      if (brokers.some(({ wasStrainHiccup }) => wasStrainHiccup)) window.forgetLowered();
      return { use: findUse(members), ...window.add(findWanted(members), isLowered, nowMs) };
    };
    const zones = new Map<string, ScalingStats>();
    for (const [zone, members] of Map.groupBy(brokers, ({ zone }) => zone)) if (zone !== undefined) zones.set(zone, statsOf(zone, members));
    const cluster = statsOf(undefined, brokers);
    this.#windows = windows;
    return { cluster, zones };
  }
}

function sum(brokers: readonly ScaledBroker[], field: "work" | "divisibleWork" | "capacity"): number {
  return brokers.reduce((total, broker) => total + broker[field], 0);
}

function findUse(brokers: readonly ScaledBroker[]): number {
  const unmarked = brokers.filter(({ isMarked }) => !isMarked);
  return Math.round((sum(brokers, "work") / sum(unmarked.length > 0 ? unmarked : brokers, "capacity")) * 10_000) / 10_000;
}

function findWanted(brokers: readonly ScaledBroker[]): number {
  const meanCapacity = sum(brokers, "capacity") / brokers.length;
  return Math.max(1, Math.ceil(sum(brokers, "divisibleWork") / (TARGET_USE * meanCapacity)));
}

/**
 * Tracks the highest recent number of wanted brokers. A number counts only when two polls of the brokers' load in a row reach it, because
 * one poll may count a moving partition twice.
 */
class Window {
  readonly #lengthMs: number;
  /** Maps a number of brokers to the last time at which the load called for that many. */
  readonly #seenMs = new Map<number, number>();
  /**
   * Like `#seenMs`, but for the times at which some broker was overloaded and therefore reported a lower capacity. These entries are kept
   * apart so that they can be dropped if the overload turns out to be brief.
   */
  readonly #loweredSeenMs = new Map<number, number>();
  #previous: number;

  constructor(lengthMs: number, first: number, firstMs: number) {
    this.#lengthMs = lengthMs;
    this.#previous = first;
    this.#seenMs.set(first, firstMs);
  }

  forgetLowered(): void {
    this.#loweredSeenMs.clear();
  }

  add(wanted: number, isLowered: boolean, nowMs: number): Omit<ScalingStats, "use"> {
    (isLowered ? this.#loweredSeenMs : this.#seenMs).set(Math.min(wanted, this.#previous), nowMs);
    this.#previous = wanted;
    const both = [this.#seenMs, this.#loweredSeenMs];
    for (const seen of both) for (const [number, seenMs] of seen) if (nowMs - seenMs > this.#lengthMs) seen.delete(number);
    const brokersWanted = Math.max(...this.#seenMs.keys(), ...this.#loweredSeenMs.keys());
    const wantedMs = Math.max(...both.map((seen) => seen.get(brokersWanted) ?? Number.NEGATIVE_INFINITY));
    return { brokersWanted, wantedAgoMs: Math.round(nowMs - wantedMs) };
  }
}
