/**
 * Pure functions with which the balancer compares brokers. They compute each broker's utilization ("use") and the cluster's mean, and
 * decide which broker may move partitions to which.
 */
import type { Mark } from "../../metadata/balance/marks.ts";
import { type Averages, type LoadReport, NO_WORK } from "../load/load-report.ts";

/** A serving broker whose load is known. */
export interface Usage extends Pick<LoadReport, "work" | "hottest" | "share" | "isBalanced" | "doubt"> {
  readonly nodeId: number;
  readonly zone: string | undefined;
  /** The broker's capacity, which is halved if the broker is slow. */
  readonly capacity: number;
  readonly marks: readonly Mark[];
}

type Loaded = Pick<Usage, "work" | "capacity">;

/** The balancer treats two brokers as unevenly loaded if their utilizations differ by more than this fraction of the cluster's mean. */
export const TOLERANCE = 0.1;
/**
 * Once partitions are moving between two brokers, the balancer continues until their utilizations differ by at most this fraction of the
 * mean. It is below `TOLERANCE`, at which balancing starts, so that noise does not start it again.
 */
export const FINE_TOLERANCE = TOLERANCE / 2;

export function useOf({ work, capacity }: Loaded, average: keyof Averages = "short"): number {
  return work[average] / capacity;
}

/**
 * Returns the difference in utilization between two brokers, converted to bytes a second with the smaller of their capacities. For example,
 * 80 % against 50 % with a capacity of 100 MB/s gives 30 MB/s.
 */
export function gapOf(giver: Loaded, taker: Loaded, average: keyof Averages): number {
  return (useOf(giver, average) - useOf(taker, average)) * Math.min(giver.capacity, taker.capacity);
}

export function isAhead(giver: Loaded, taker: Loaded, mean: Averages, tolerance: number, average: keyof Averages): boolean {
  return useOf(giver, average) - useOf(taker, average) > tolerance * mean[average];
}

/**
 * Returns whether the utilization of `giver` exceeds that of `taker` by more than `tolerance` times the cluster's mean. This must hold for
 * both the short-term and the long-term average of the load.
 */
export function areUneven(giver: Loaded, taker: Loaded, mean: Averages, tolerance: number): boolean {
  return isAhead(giver, taker, mean, tolerance, "short") && isAhead(giver, taker, mean, tolerance, "long");
}

export function mayTake({ marks, isBalanced, doubt }: Usage): boolean {
  return isBalanced && marks.length === 0 && doubt === undefined;
}

export function isKeptEmpty({ marks }: Usage): boolean {
  return marks.includes("operator");
}

export function isNewcomer(usage: Usage): boolean {
  return usage.share !== "taken" && mayTake(usage);
}

/** Returns the maximum number of brokers that partitions move away from in one round of the balancer. */
export function countGivers(usages: readonly Usage[]): number {
  return Math.max(4, Math.ceil(usages.length / 4));
}

/** Returns the balancer's target: the utilization that the brokers would have if the movable load were spread evenly. */
export function findMean(usages: readonly Usage[]): Averages {
  return usages.length === 0 ? NO_WORK : { short: findLevel(usages, "short"), long: findLevel(usages, "long") };
}

/**
 * Returns the mean utilization, which is the total load divided by the total capacity. Two cases are left out, because balancing cannot fix
 * them:
 * - A broker that is below the mean, but is not allowed to receive partitions. Neither its load nor its capacity counts.
 * - A partition that alone puts its broker above the mean. Neither its load nor that broker's capacity counts.
 */
function findLevel(usages: readonly Usage[], average: keyof Averages): number {
  let counted = usages;
  let work = usages.reduce((sum, usage) => sum + usage.work[average], 0);
  for (;;) {
    const level = work / counted.reduce((sum, { capacity }) => sum + capacity, 0);
    const hot = counted.filter(({ hottest, capacity }) => hottest[average] > level * capacity);
    const closed = counted.filter((usage) => !mayTake(usage) && useOf(usage, average) < level);
    const leftOut = closed.length > 0 ? closed : hot;
    if (leftOut.length === 0 || leftOut.length === counted.length) return level;
    work -= leftOut.reduce((sum, usage) => sum + (leftOut === hot ? usage.hottest : usage.work)[average], 0);
    counted = counted.filter((usage) => !leftOut.includes(usage));
  }
}
