/**
 * Makes the assignors `uniform`, `range` and `simple` prefer partitions whose leader is in a member's own availability zone. The functions
 * are pure. Each takes its assignor's result, and lets `zone-placement.ts` swap partitions only among those members and topics for which
 * the assignor's guarantees still hold. If no swap improves locality, the result is unchanged.
 */
import type { Assignment } from "../consumer/consumer-group-types.ts";
import type { Zones } from "./group-zones.ts";
import { type Item, placeInZones } from "./zone-placement.ts";

export interface Subscriber {
  readonly memberId: string;
  readonly topicIds: ReadonlySet<string>;
  /** The member's previous target assignment. */
  readonly before: Assignment;
}

/** The assignments by member id. */
type Assignments = Map<string, Assignment>;

/**
 * Adjusts the result of the `uniform` assignor, so that more members get partitions that are led in their own zone. Members with the same
 * subscription may swap any partitions. Members with different subscriptions swap only partitions of the same topic, one for one.
 */
export function localizeUniform(members: readonly Subscriber[], assignments: Assignments, zones: Zones | undefined): Assignments {
  if (zones === undefined) return assignments;
  const pools = new Pools(assignments, zones);
  const classes = groupBySubscription(members);
  for (const alike of classes) pools.place(alike, undefined, "even");
  if (classes.length === 1) return pools.result;
  for (const [topicId, holders] of listSubscribers(members, ({ memberId }) => pools.result.get(memberId)?.keys() ?? []))
    pools.place(holders, [topicId], "fixed");
  return pools.result;
}

/**
 * Adjusts the result of the `range` assignor, so that more members get partitions that are led in their own zone. Topics with the same
 * subscribers and the same partition count move together, so partition N of all of them stays with one member.
 */
export function localizeRange(
  members: readonly Subscriber[],
  assignments: Assignments,
  counts: ReadonlyMap<string, number>,
  zones: Zones | undefined,
): Assignments {
  if (zones === undefined) return assignments;
  const pools = new Pools(assignments, zones);
  const classes = groupBySubscription(members).map((alike, index) => ({ alike, index }));
  const subscribers = listSubscribers(classes, ({ alike }) => alike[0]!.topicIds);
  const bundles = Map.groupBy(subscribers, ([topicId, of]) => `${counts.get(topicId)}:${of.map(({ index }) => index)}`);
  for (const bundle of bundles.values()) {
    const holders = bundle[0]![1].flatMap(({ alike }) => alike);
    pools.place(holders, bundle.map(([topicId]) => topicId).sort(), "even");
  }
  return pools.result;
}

/**
 * Improves the zone locality of a share group's `simple` assignment. Like that assignor, it handles all topics together if all members have
 * the same subscription, and otherwise each topic separately.
 */
export function localizeSimple(members: readonly Subscriber[], assignments: Assignments, zones: Zones | undefined): Assignments {
  if (zones === undefined) return assignments;
  const pools = new Pools(assignments, zones);
  if (groupBySubscription(members).length === 1) pools.place(members, undefined, "even");
  else for (const [topicId, holders] of listSubscribers(members, ({ topicIds }) => topicIds)) pools.place(holders, [topicId], "even");
  return pools.result;
}

function groupBySubscription(members: readonly Subscriber[]): Subscriber[][] {
  const keys = new Map<ReadonlySet<string>, string>();
  return [...Map.groupBy(members, ({ topicIds }) => keys.getOrInsertComputed(topicIds, () => [...topicIds].sort().join())).values()];
}

function listSubscribers<T>(all: readonly T[], listTopics: (subscriber: T) => Iterable<string>): Map<string, T[]> {
  const subscribers = new Map<string, T[]>();
  for (const each of all) for (const topicId of listTopics(each)) subscribers.getOrInsertComputed(topicId, () => []).push(each);
  return subscribers;
}

/** The partitions with the same number in one or more topics. They are always assigned to a member together. */
interface Partitions extends Item {
  readonly topicIds: readonly string[];
  readonly partition: number;
}

class Pools {
  readonly result: Assignments;
  readonly #zones: Zones;
  /**
   * The members' assignments that this object has already copied into `result`. Unlike the assignor's originals, they may be changed in
   * place.
   */
  readonly #copies = new Map<string, Map<string, readonly number[]>>();

  constructor(assignments: Assignments, zones: Zones) {
    this.result = new Map(assignments);
    this.#zones = zones;
  }

  /**
   * Swaps partitions between the members, so that more partitions are in their member's availability zone.
   * - `bundle` lists co-partitioned topics: partition N of all of them moves as one unit. If it is undefined, each partition moves by
   *   itself.
   * - If `counts` is "fixed", each member keeps its number of partitions. If it is "even", the assignment stays balanced, but an extra
   *   partition may go to a different member.
   */
  place(subscribers: readonly Subscriber[], bundle: readonly string[] | undefined, counts: "even" | "fixed"): void {
    if (subscribers.length < 2) return;
    // The members are sorted, because the periodic check of zone locality and a heartbeat list them in different orders. If the two
    // computed different assignments, the group could rebalance for ever.
    const members = subscribers.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1));
    const known = new Map<string, Partitions[]>();
    const list = (assignment: Assignment | undefined, creates: boolean): Partitions[] => {
      const items: Partitions[] = [];
      for (const topicId of bundle?.slice(0, 1) ?? assignment?.keys() ?? []) {
        const ofTopic = known.getOrInsertComputed(topicId, () => []);
        for (const partition of assignment?.get(topicId) ?? []) {
          if (creates) ofTopic[partition] ??= this.#describe(bundle ?? [topicId], partition);
          if (ofTopic[partition] !== undefined) items.push(ofTopic[partition]);
        }
      }
      return items;
    };
    const held = members.map(({ memberId }) => list(this.result.get(memberId), true));
    const fewest = held.reduce((least, { length }) => Math.min(least, length), Number.POSITIVE_INFINITY);
    const placed = placeInZones(
      members.map(({ memberId, before }, index) => {
        const items = held[index]!;
        const takesExtra = counts === "even" && items.length <= fewest + 1;
        const least = takesExtra ? fewest : items.length;
        return { zone: this.#zones.ofMember(memberId), items, before: list(before, false), least, takesExtra };
      }),
    );
    for (const [index, items] of placed?.entries() ?? []) this.#replace(members[index]!.memberId, bundle, items);
  }

  #describe(topicIds: readonly string[], partition: number): Partitions {
    return { topicIds, partition, zones: topicIds.map((topicId) => this.#zones.ofPartition(topicId, partition)) };
  }

  #replace(memberId: string, bundle: readonly string[] | undefined, items: readonly Partitions[]): void {
    const assignment = this.#copies.getOrInsertComputed(memberId, () => new Map(this.result.get(memberId)));
    this.result.set(memberId, assignment);
    for (const topicId of bundle ?? [...assignment.keys()]) assignment.delete(topicId);
    for (const ofTopic of Map.groupBy(items, ({ topicIds }) => topicIds[0]).values()) {
      const partitions = ofTopic.map(({ partition }) => partition).sort((a, b) => a - b);
      for (const topicId of ofTopic[0]!.topicIds) assignment.set(topicId, partitions);
    }
  }
}
