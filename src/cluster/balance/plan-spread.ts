/**
 * Plans the balancer's moves into a zone in which topics have too few partitions (`zone-spread.ts`). A partition is taken only from a zone
 * that has more than its fair share of the topic's partitions, so no other zone ends up with too few. Later rounds of the balancer even out
 * the load.
 */
import { FULL_USE } from "../../controller/placement/room.ts";
import { BATCH_PARTITIONS } from "../../partition/hand-over.ts";
import type { Averages, PartitionWork } from "../load/load-report.ts";
import type { Holdings } from "./holdings.ts";
import { type Candidate, getStep, listCandidates, TAKERS_PER_GIVER } from "./plan-load.ts";
import type { Batch } from "./round.ts";
import { countGivers, isNewcomer, mayTake, type Usage, useOf } from "./usage.ts";
import type { ZoneSpread } from "./zone-spread.ts";

/**
 * The balancer spreads each topic over the zones, but it fills a broker for that purpose only up to this utilization. A broker above
 * `FULL_USE` may move such partitions out of its zone again. The margin of 0.1 keeps them from moving back and forth.
 */
export const SPREAD_USE = FULL_USE - 0.1;

export interface SpreadInputs {
  readonly usages: readonly Usage[];
  readonly mean: Averages;
  readonly holdings: Holdings;
  readonly spread: ZoneSpread;
  /** For each zone, the ids of the topics that have too few partitions there. */
  readonly gaps: ReadonlyMap<string, readonly string[]>;
  /** The zones into which partitions may be moved in this round of the balancer. */
  readonly zones: readonly string[];
  /** Asks a broker for the load of its partitions that have traffic. Resolves with undefined if it does not respond. */
  readonly askWork: (nodeId: number) => Promise<readonly PartitionWork[] | undefined>;
}

interface Taker {
  readonly usage: Usage;
  /** The utilization that this broker gains from the partition moves that the balancer is planning. */
  gainedUse: number;
  /** The number of partitions that the broker gains, by topic id. */
  readonly gains: Map<string, number>;
}

export function hasRoomForGaps(usage: Usage): boolean {
  return mayTake(usage) && getHigherUse(usage) < SPREAD_USE;
}

function getHigherUse(usage: Usage): number {
  return Math.max(useOf(usage), useOf(usage, "long"));
}

export async function planSpread(inputs: SpreadInputs): Promise<readonly Batch[]> {
  const { usages, holdings, spread, gaps, zones, askWork } = inputs;
  const open = usages.filter((usage) => hasRoomForGaps(usage) && zones.some((zone) => zone === usage.zone));
  const takers = open.filter(({ zone }) => gaps.has(zone!)).map((usage): Taker => ({ usage, gainedUse: 0, gains: new Map() }));
  const lacking = new Set([...new Set(takers.map(({ usage }) => usage.zone!))].flatMap((zone) => gaps.get(zone)!));
  if (lacking.size === 0) return [];
  const canGive = ({ nodeId, zone }: Usage): boolean =>
    holdings.listMovable(nodeId, false).some(({ topicId }) => lacking.has(topicId) && spread.isAboveQuota(topicId, zone));
  const waiting = usages.toSorted((left, right) => useOf(left) - useOf(right));
  // Start with the brokers of the highest utilization. If none of their partitions can move, try the next brokers.
  while (waiting.length > 0) {
    const givers: Usage[] = [];
    while (waiting.length > 0 && givers.length < countGivers(usages)) givers.push(...[waiting.pop()!].filter(canGive));
    const answers = await Promise.all(givers.map(({ nodeId }) => askWork(nodeId)));
    const offers = givers.flatMap((giver, index) => {
      const busy = answers[index];
      return busy === undefined ? [] : [new Offer(giver, listCandidates(holdings, giver.nodeId, busy), lacking)];
    });
    fillGaps(inputs, offers, takers);
    const batches = offers.flatMap((offer) => offer.listBatches());
    if (batches.length > 0) return batches;
  }
  return [];
}

/**
 * The partitions that one broker could give to zones that have too few of their topics. It also tracks which of them the balancer has
 * chosen in this round.
 */
class Offer {
  readonly giver: Usage;
  /** The source broker's partitions that may move and are not chosen yet, by topic id. The one with the least load is last. */
  readonly left: ReadonlyMap<string, Candidate[]>;
  readonly #given = new Map<Usage, Candidate[]>();
  #givenCount = 0;

  constructor(giver: Usage, bySize: readonly Candidate[], lacking: ReadonlySet<string>) {
    this.giver = giver;
    this.left = Map.groupBy(
      bySize.filter(({ topicId }) => lacking.has(topicId)),
      ({ topicId }) => topicId,
    );
  }

  mayGiveTo(taker: Usage): boolean {
    const hasRoom = this.#givenCount < BATCH_PARTITIONS && (this.#given.size < TAKERS_PER_GIVER || this.#given.has(taker));
    return hasRoom && (this.giver.isBalanced || isNewcomer(taker));
  }

  give(topicId: string, taker: Usage): void {
    this.#given.getOrInsert(taker, []).push(this.left.get(topicId)!.pop()!);
    this.#givenCount++;
  }

  listBatches(): readonly Batch[] {
    return Array.from(this.#given, ([{ nodeId: toNodeId, zone }, given]) => ({
      fromNodeId: this.giver.nodeId,
      toNodeId,
      reason: "spread",
      why: `their topics have too few partitions in zone ${JSON.stringify(zone)}`,
      partitions: given.map(({ topicId, partition, leaderEpoch }) => ({ topicId, partition, leaderEpoch })),
    }));
  }
}

/**
 * Chooses the partitions to move, in passes. A pass takes one partition of each topic from each source broker. So all source brokers
 * contribute, and no topic waits until another topic has all its partitions in place.
 */
function fillGaps(inputs: SpreadInputs, offers: readonly Offer[], takers: readonly Taker[]): void {
  let open = offers.flatMap((offer) => Array.from(offer.left.keys(), (topicId) => ({ offer, topicId })));
  while (open.length > 0) open = open.filter(({ offer, topicId }) => tryMove(inputs, offer, topicId, takers));
}

function tryMove({ holdings, spread, mean }: SpreadInputs, offer: Offer, topicId: string, takers: readonly Taker[]): boolean {
  const candidate = offer.left.get(topicId)!.at(-1);
  if (candidate === undefined || !spread.isAboveQuota(topicId, offer.giver.zone)) return false;
  const addedUse = ({ capacity }: Usage): number => Math.max(candidate.short, candidate.long) / capacity;
  const fitting = takers.filter(
    ({ usage, gainedUse }) =>
      offer.mayGiveTo(usage) &&
      (gainedUse === 0 || gainedUse + addedUse(usage) <= getStep(mean)) &&
      getHigherUse(usage) + gainedUse + addedUse(usage) <= SPREAD_USE &&
      spread.countSpare(topicId, usage.zone) < 0,
  );
  if (fitting.length === 0) return false;
  const countOf = ({ usage, gains }: Taker): number => holdings.countOfTopic(usage.nodeId, topicId) + (gains.get(topicId) ?? 0);
  const useAfter = ({ usage, gainedUse }: Taker): number => useOf(usage) + gainedUse;
  const taker = fitting.reduce((best, other) => ((countOf(other) - countOf(best) || useAfter(other) - useAfter(best)) < 0 ? other : best));
  offer.give(topicId, taker.usage);
  spread.noteMove(topicId, offer.giver.zone, taker.usage.zone);
  taker.gainedUse += addedUse(taker.usage);
  taker.gains.set(topicId, (taker.gains.get(topicId) ?? 0) + 1);
  return true;
}
