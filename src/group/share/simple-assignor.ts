/**
 * The `simple` assignor of share groups (KIP-932). With M members and P partitions, each partition goes to ceil(M / P) members, and the
 * members' partition counts differ by at most one. Within these rules, members keep their partitions. If subscriptions differ, the rules
 * apply to each topic separately. If the members' zones are known, `../zones/local-partitions.ts` then exchanges partitions between
 * members.
 */
import type { Assignment } from "../consumer/consumer-group-types.ts";
import type { Zones } from "../zones/group-zones.ts";
import { localizeSimple } from "../zones/local-partitions.ts";
import type { SharePartition } from "./share-group-types.ts";

export const SIMPLE_ASSIGNOR = "simple";

export interface SimpleMember {
  readonly memberId: string;
  readonly topicIds: ReadonlySet<string>;
  readonly before: Assignment;
}

/** Computes the members' assignments. `assignable` has the partitions of every topic that a member subscribes to. */
export function assignSimple(members: readonly SimpleMember[], assignable: Assignment, zones?: Zones): Map<string, Assignment> {
  const assignments = new Map(members.map(({ memberId }) => [memberId, new Map<string, number[]>()]));
  const isUniform = members.every(({ topicIds }) => topicIds.size === assignable.size);
  for (const topics of isUniform ? [assignable] : Array.from(assignable, (topic) => new Map([topic]))) {
    const subscribers = members.filter(({ topicIds }) => topics.keys().every((topicId) => topicIds.has(topicId)));
    for (const { member, places } of spread(subscribers, topics)) {
      for (const [topicId, ofTopic] of Map.groupBy(places, (place) => place.topicId)) {
        assignments.get(member.memberId)?.set(
          topicId,
          ofTopic.map((place) => place.partition).sort((a, b) => a - b),
        );
      }
    }
  }
  return localizeSimple(members, assignments, zones);
}

interface Place extends SharePartition {
  /** The number of further members that the partition can be assigned to. */
  free: number;
}

interface Taker {
  readonly member: SimpleMember;
  readonly places: Set<Place>;
}

function spread(members: readonly SimpleMember[], topics: Assignment): Taker[] {
  const partitionCount = topics.values().reduce((sum, partitions) => sum + partitions.length, 0);
  if (members.length === 0 || partitionCount === 0) return [];
  const sharing = Math.ceil(members.length / partitionCount);
  const byTopic = new Map<string, Map<number, Place>>();
  for (const [topicId, partitions] of topics) {
    byTopic.set(topicId, new Map(partitions.map((partition) => [partition, { topicId, partition, free: sharing }])));
  }
  const takers = members.map((member): Taker => ({ member, places: new Set() }));
  const least = Math.floor((sharing * partitionCount) / members.length);
  const keep = (taker: Taker, most: number): void => {
    for (const [topicId, partitions] of taker.member.before) {
      for (const partition of partitions) if (taker.places.size < most) take(taker, byTopic.get(topicId)?.get(partition));
    }
  };
  for (const taker of takers) keep(taker, least);
  let extras = (sharing * partitionCount) % members.length;
  for (const taker of takers) {
    if (extras === 0 || taker.places.size < least) continue;
    keep(taker, least + 1);
    extras -= taker.places.size - least;
  }
  const places = [...byTopic.values()].flatMap((ofTopic) => [...ofTopic.values()]);
  fill(takers, places, least);
  fill(takers, places, least + 1);
  return takers;
}

/**
 * Hands out the partitions that still need members, round-robin to the members that have fewer than `most` partitions. So each topic's
 * partitions are spread over many members.
 */
function fill(takers: readonly Taker[], places: readonly Place[], most: number): void {
  const queue = takers.filter((taker) => taker.places.size < most);
  for (const place of places) {
    for (let tries = queue.length; tries > 0 && place.free > 0; tries--) {
      const taker = queue.shift();
      if (taker === undefined) return;
      take(taker, place);
      if (taker.places.size < most) queue.push(taker);
    }
  }
}

function take({ places }: Taker, place: Place | undefined): void {
  if (place === undefined || place.free === 0 || places.has(place)) return;
  place.free -= 1;
  places.add(place);
}
