/**
 * Implements the topic config `weir.zone` for the balancer. The config names the topic's home zone, whose brokers should lead all its
 * partitions. This file finds the partitions that are led in other zones, and plans the moves back. The code does no I/O.
 */
import { getHomeZone, listHeldZones } from "../../metadata/balance/home-zone.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { BATCH_PARTITIONS } from "../../partition/hand-over.ts";
import type { Held, Holdings } from "./holdings.ts";
import type { Batch } from "./round.ts";
import { mayTake, type Usage, useOf } from "./usage.ts";

/**
 * When a broker moves partitions back to their home zone, it spreads them over at most this many brokers of that zone. It hands over to
 * those brokers one after the other, and each hand-over pauses the partitions that it moves.
 */
const TAKERS_PER_ZONE = 4;

/** The partitions whose topics have `weir.zone` set to `zone`, but whose leaders are in other zones. */
export interface Exile {
  readonly zone: string;
  /** Whether the zone has a broker that can lead partitions. */
  readonly isHeld: boolean;
  /** The partitions that belong in `zone` and are led elsewhere. The list is never empty. */
  readonly partitions: readonly Held[];
}

/** Lists the partitions whose leader is outside the zone that their topic's `weir.zone` names, grouped by that zone. */
export function listExiles(image: ClusterImage, topics: Iterable<TopicState>): readonly Exile[] {
  const zoned = [...topics].filter((topic) => getHomeZone(topic) !== undefined);
  if (zoned.length === 0) return [];
  const heldZones = listHeldZones(image);
  return [...Map.groupBy(zoned, (topic) => getHomeZone(topic)!)].flatMap(([zone, ofZone]) => {
    const partitions = ofZone.flatMap((topic) => listOutside(image, topic, zone));
    return partitions.length === 0 ? [] : [{ zone, isHeld: heldZones.has(zone), partitions }];
  });
}

function listOutside(image: ClusterImage, { topicId, partitions }: TopicState, zone: string): readonly Held[] {
  const outside: Held[] = [];
  for (const [partition, { ownerNodeId, leaderEpoch }] of partitions.entries())
    if (image.getBroker(ownerNodeId)?.rack !== zone) outside.push({ topicId, partition, leaderEpoch });
  return outside;
}

/**
 * Plans the moves of partitions back into the zone that their topic's `weir.zone` names. Each broker of the zone gets about equally many
 * partitions of a topic. Load is not considered here, because later rounds of the balancer even it out.
 */
export function planHomecomings(holdings: Holdings, usages: readonly Usage[], zones: readonly string[]): readonly Batch[] {
  const receivers = usages.filter((usage) => mayTake(usage) && zones.some((zone) => zone === usage.zone));
  if (receivers.length === 0) return [];
  const takersByZone = Map.groupBy(receivers, ({ zone }) => zone);
  const gains = new Gains(holdings);
  return usages.flatMap(({ nodeId: fromNodeId, zone: ownZone }) => {
    const findZone = (held: Held): string | undefined => holdings.getHomeZone(held.topicId);
    const mayReturn = (zone: string | undefined): boolean => zone !== ownZone && takersByZone.has(zone);
    const away = holdings.listMovable(fromNodeId, false).filter((held) => mayReturn(findZone(held)));
    return [...Map.groupBy(away.slice(0, BATCH_PARTITIONS), findZone)].flatMap(([zone, partitions]) => {
      const takers = takersByZone
        .get(zone)!
        .toSorted((left, right) => gains.count(left) - gains.count(right) || useOf(left) - useOf(right))
        .slice(0, TAKERS_PER_ZONE);
      const why = `weir.zone keeps them in zone ${JSON.stringify(zone)}`;
      const byTaker = Map.groupBy(partitions, ({ topicId }) => gains.pick(takers, topicId));
      return Array.from(byTaker, ([toNodeId, given]): Batch => ({ fromNodeId, toNodeId, reason: "zone", why, partitions: given }));
    });
  });
}

/** Counts the partitions that the target brokers receive in this round. */
class Gains {
  readonly #holdings: Holdings;
  readonly #totals = new Map<number, number>();
  /** The number of partitions that each broker receives of each topic. The key is the node id and the topic id. */
  readonly #ofTopics = new Map<string, number>();

  constructor(holdings: Holdings) {
    this.#holdings = holdings;
  }

  count({ nodeId }: Usage): number {
    return this.#holdings.count(nodeId, false) + (this.#totals.get(nodeId) ?? 0);
  }

  /**
   * Assigns one partition to the broker in `takers` that has the fewest partitions of this topic. A tie goes to the broker with the fewest
   * partitions overall. Returns the broker's node id.
   */
  pick(takers: readonly Usage[], topicId: string): number {
    const gainOf = (nodeId: number): number => this.#ofTopics.get(`${nodeId} ${topicId}`) ?? 0;
    const countOf = ({ nodeId }: Usage): number => this.#holdings.countOfTopic(nodeId, topicId) + gainOf(nodeId);
    const { nodeId } = takers.reduce((best, other) =>
      (countOf(other) - countOf(best) || this.count(other) - this.count(best)) < 0 ? other : best,
    );
    this.#ofTopics.set(`${nodeId} ${topicId}`, gainOf(nodeId) + 1);
    this.#totals.set(nodeId, (this.#totals.get(nodeId) ?? 0) + 1);
    return nodeId;
  }
}
