/**
 * Plans one round of partition moves for the balancer, from the cluster metadata and the load that the brokers have reported. It asks the
 * overloaded brokers for the load of their partitions. It moves nothing itself.
 */

import type { TimeSlices } from "../../base/time-slices.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { Averages, PartitionWork } from "../load/load-report.ts";
import { Holdings } from "./holdings.ts";
import { type Exile, listExiles, planHomecomings } from "./home-zones.ts";
import { type LoadPlan, planLoad } from "./plan-load.ts";
import { planCoordinators, planEmptying, planReturns } from "./plan-numbers.ts";
import { planSpread } from "./plan-spread.ts";
import type { Batch } from "./round.ts";
import {
  areUneven,
  countGivers,
  FINE_TOLERANCE,
  findMean,
  isKeptEmpty,
  isNewcomer,
  mayTake,
  TOLERANCE,
  type Usage,
  useOf,
} from "./usage.ts";
import { ZoneSpread } from "./zone-spread.ts";

export type IsDue = (giver: Usage, taker: Usage) => boolean;
/** A function that returns whether partitions may now move back to this zone, which their topic's `weir.zone` names. */
export type IsHomeDue = (zone: string) => boolean;

export interface PlanRequest {
  /**
   * Returns whether the loads of two brokers have differed for long enough to move partitions from one to the other. It is not called if
   * the receiving broker is new.
   */
  readonly isDue: IsDue;
  readonly isHomeDue: IsHomeDue;
  /** The zones into which partitions may be moved in this round, if a topic has too few partitions there. */
  readonly gapZones: readonly string[];
  /**
   * Returns when the balancer last failed to find a partition to move off this overloaded broker, or 0 if it never has. Such brokers are
   * considered last, because only a few brokers may give partitions away in one round.
   */
  readonly getStuckMs: (nodeId: number) => number;
  /** Asks a broker for the load of its partitions that have traffic. Resolves with undefined if it does not respond. */
  readonly askWork: (nodeId: number) => Promise<readonly PartitionWork[] | undefined>;
}

export class Situation {
  readonly usages: readonly Usage[];
  readonly mean: Averages;
  readonly exiles: readonly Exile[];
  readonly #image: ClusterImage;
  readonly #wallMs: number;
  readonly #localIds: ReadonlySet<string>;
  #holdings: Holdings | undefined;
  #gaps: ReadonlyMap<string, readonly string[]> | undefined;

  /** `localIds` has the ids of the topics whose producers stay in their own zones (`local-topics.ts`). */
  constructor(image: ClusterImage, usages: readonly Usage[], wallMs: number, localIds: ReadonlySet<string>, zonedTopics = image.topics()) {
    this.#localIds = localIds;
    this.#image = image;
    this.#wallMs = wallMs;
    this.usages = usages;
    this.mean = findMean(this.usages);
    this.exiles = listExiles(image, zonedTopics);
  }

  /** Which broker leads which partitions. Building this index reads every partition of the cluster, so it is built only on first use. */
  get holdings(): Holdings {
    this.#holdings ??= new Holdings(this.#image, this.#wallMs);
    return this.#holdings;
  }

  /**
   * Returns, for each zone, the ids of the topics that have too few partitions there. The first call reads every partition of the cluster.
   */
  listGaps(): ReadonlyMap<string, readonly string[]> {
    this.#gaps ??= new ZoneSpread(this.#image, this.#localIds).listGaps();
    return this.#gaps;
  }

  /** Returns the zones in which some topic has too few partitions. The work is spread over several event-loop iterations. */
  async findGapZones(slices: TimeSlices): Promise<Iterable<string>> {
    this.#gaps ??= await new ZoneSpread(this.#image, this.#localIds).listGapsInSlices(slices);
    return this.#gaps.keys();
  }

  /**
   * Builds the index of partition leaders, and finds the topics that have too few partitions in a zone. Both read every partition, so the
   * work is spread over several event-loop iterations. `plan` and `listGaps` then use the results without blocking the event loop.
   */
  async prepare(slices: TimeSlices): Promise<void> {
    this.#holdings ??= await Holdings.makeInSlices(this.#image, this.#wallMs, slices);
    await this.findGapZones(slices);
  }

  /**
   * Returns whether the expensive `plan` might find a partition to move. That is so if a cordoned broker has partitions, partitions are
   * outside their topic's `weir.zone`, a broker has just joined, or the load is uneven.
   */
  mayMove(isDue: IsDue, isHomeDue: IsHomeDue): boolean {
    const hasPartitions = ({ nodeId }: Usage): boolean => this.#image.hasPartitionsOf(this.#image.getBroker(nodeId)?.walId ?? "");
    if (this.usages.some((usage) => isKeptEmpty(usage) && hasPartitions(usage))) return true;
    return (
      this.exiles.some(({ zone }) => isHomeDue(zone) && this.usages.some((taker) => taker.zone === zone && mayTake(taker))) ||
      this.usages.some(isNewcomer) ||
      this.usages.some((giver) => this.usages.some((taker) => mayTake(taker) && isDue(giver, taker)))
    );
  }

  /**
   * Returns whether the broker leads clearly fewer partitions than the mean. With `countsSilent`, the mean includes the brokers that do not
   * report their load.
   */
  lacksPartitions(nodeId: number, countsSilent: boolean): boolean {
    const counted = countsSilent ? listServing(this.#image) : this.usages;
    const lacks = (isInternal: boolean): boolean => {
      const total = counted.reduce((sum, other) => sum + this.holdings.count(other.nodeId, isInternal), 0);
      return this.holdings.count(nodeId, isInternal) < Math.floor(total / counted.length) * (1 - TOLERANCE);
    };
    return lacks(false) || lacks(true);
  }

  async plan(request: PlanRequest): Promise<LoadPlan> {
    const { holdings, mean } = this;
    const first = this.#planByRules(request.isHomeDue);
    if (first.length > 0) return { batches: first, obstacles: [] };
    const spread = new ZoneSpread(this.#image, this.#localIds);
    const { gapZones: zones, askWork } = request;
    const fillings = await planSpread({ usages: this.usages, mean, holdings, spread, gaps: this.listGaps(), zones, askWork });
    if (fillings.length > 0) return { batches: fillings, obstacles: [] };
    // A new broker may already lead its fair number of partitions, if it started together with the others or received some in a failover.
    const usages = this.usages.map((usage): Usage => {
      const hasShare = usage.share === "wanted" && !this.lacksPartitions(usage.nodeId, false);
      return hasShare ? { ...usage, share: "taken" } : usage;
    });
    const isDue: IsDue = (giver, taker) =>
      isNewcomer(taker) ? areUneven(giver, taker, mean, taker.share === "begun" ? FINE_TOLERANCE : TOLERANCE) : request.isDue(giver, taker);
    const takers = usages.filter(mayTake);
    const givers = usages
      .filter((giver) => !giver.marks.includes("unwritable") && takers.some((taker) => isDue(giver, taker)))
      .sort((left, right) => request.getStuckMs(left.nodeId) - request.getStuckMs(right.nodeId) || useOf(right) - useOf(left))
      .slice(0, countGivers(usages));
    const answers = await Promise.all(givers.map(({ nodeId }) => askWork(nodeId)));
    const busy = new Map(givers.flatMap(({ nodeId }, index) => (answers[index] === undefined ? [] : [[nodeId, answers[index]] as const])));
    const { batches, obstacles } = planLoad({ usages, mean, holdings, spread, busy, isDue });
    const filled = takers.filter((taker) => isNewcomer(taker) || batches.some(({ toNodeId }) => toNodeId === taker.nodeId));
    return { batches: [...batches, ...planCoordinators(this.#image, holdings, usages, filled)], obstacles };
  }

  /**
   * Plans the partition moves that take precedence over balancing by load. It returns the first of these three kinds that has any moves:
   * - to the broker to which a client has assigned the partition
   * - into the zone that the topic's `weir.zone` names
   * - away from a broker that an operator has cordoned
   */
  #planByRules(isHomeDue: IsHomeDue): readonly Batch[] {
    const { holdings, usages, exiles } = this;
    const returns = planReturns(holdings, usages, usages.filter(isNewcomer));
    if (returns.length > 0) return returns;
    const homecomings = planHomecomings(holdings, usages, exiles.map(({ zone }) => zone).filter(isHomeDue));
    return homecomings.length > 0 ? homecomings : planEmptying(holdings, usages);
  }
}
