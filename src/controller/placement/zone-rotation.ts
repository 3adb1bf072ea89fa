/** Decides the order in which brokers of several zones receive the new partitions of one topic. */
import type { BrokerState } from "../../metadata/entities.ts";

interface Zone {
  /** The brokers in this availability zone. Each is given as its index in the list of brokers that may lead the topic's partitions. */
  readonly members: readonly number[];
  /** True if this availability zone is guaranteed to lead one of the topic's partitions before any zone leads two. */
  readonly isOwedOne: boolean;
  partitionCount: number;
  turns: number;
}

export function hasSeveralZones(brokers: readonly BrokerState[]): boolean {
  const first = brokers.find(({ rack }) => rack !== undefined)?.rack;
  return brokers.some(({ rack }) => rack !== undefined && rack !== first);
}

/**
 * Returns a function that chooses the leader for the next `count` partitions of a topic. Each availability zone first gets one partition,
 * unless its brokers have no capacity for more load. After that, the zones get partitions in proportion to their number of brokers. Ties
 * between zones, and the rotation within a zone, follow the order of `brokers`.
 */
export function rotateZones(
  brokers: readonly BrokerState[],
  countExisting: (zone: string | undefined) => number,
  isFull: (members: readonly BrokerState[]) => boolean,
): (count: number) => BrokerState {
  const zones = Array.from(
    Map.groupBy(brokers.keys(), (index) => brokers[index]!.rack),
    ([name, members]): Zone => ({
      members,
      isOwedOne: name !== undefined && !isFull(members.map((index) => brokers[index]!)),
      partitionCount: countExisting(name),
      turns: 0,
    }),
  );
  const fillOf = ({ members, isOwedOne, partitionCount }: Zone): number =>
    isOwedOne && partitionCount === 0 ? 0 : (partitionCount + 0.5) / members.length;
  const nextOf = ({ members, turns }: Zone): number => members[turns % members.length]!;
  return (count) => {
    const zone = zones.reduce((best, other) => ((fillOf(other) - fillOf(best) || nextOf(other) - nextOf(best)) < 0 ? other : best));
    const broker = brokers[nextOf(zone)]!;
    zone.partitionCount += count;
    zone.turns++;
    return broker;
  };
}
