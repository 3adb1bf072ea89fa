/**
 * The server-side partition assignors of consumer groups (KIP-848). They are pure functions.
 *
 * `range` gives each member a contiguous range of each of its topics. So if topics have the same partition count, a member gets the same
 * partition numbers of each.
 *
 * `uniform` balances the partition counts of the members, and moves as few partitions as it can. A member has at most one partition more
 * than any member that could take one from it, directly or through a chain of other members.
 *
 * Both give every partition of a subscribed topic to exactly one member that is subscribed to it. With known zones,
 * `../zones/local-partitions.ts` then exchanges partitions between members. A range is then no longer contiguous.
 */
import { assert } from "../../base/assert.ts";
import type { Zones } from "../zones/group-zones.ts";
import { localizeRange, localizeUniform } from "../zones/local-partitions.ts";
import { type Assignment, NO_ASSIGNMENT } from "./consumer-group-types.ts";

export interface AssignorMember {
  readonly memberId: string;
  readonly instanceId: string | undefined;
  /** The ids of the subscribed topics that exist. Members with the same subscription may share one set. */
  readonly topicIds: ReadonlySet<string>;
  /** The member's previous target assignment. */
  readonly before: Assignment;
}

/** The partition count of each topic, by topic id. */
export type PartitionCounts = ReadonlyMap<string, number>;

export type Assignor = (members: readonly AssignorMember[], counts: PartitionCounts, zones?: Zones) => Map<string, Assignment>;

export const ASSIGNORS: ReadonlyMap<string, Assignor> = new Map([
  ["uniform", assignUniform],
  ["range", assignRange],
]);

// --- range ---

export function assignRange(members: readonly AssignorMember[], counts: PartitionCounts, zones?: Zones): Map<string, Assignment> {
  const subscribers = new Map<string, number>();
  for (const { topicIds } of members) for (const topicId of topicIds) subscribers.set(topicId, (subscribers.get(topicId) ?? 0) + 1);
  const ranges = new Map<string, { next: number; readonly quota: number; extra: number }>();
  for (const [topicId, count] of subscribers) {
    const partitions = countOf(counts, topicId);
    ranges.set(topicId, { next: 0, quota: Math.floor(partitions / count), extra: partitions % count });
  }
  const assignments = new Map<string, Assignment>();
  for (const { memberId, topicIds } of [...members].sort(byInstanceThenMember)) {
    const assignment = new Map<string, readonly number[]>();
    for (const topicId of topicIds) {
      const range = ranges.get(topicId);
      assert(range !== undefined, "a subscribed topic has no range");
      const length = range.quota + (range.extra > 0 ? 1 : 0);
      if (range.extra > 0) range.extra -= 1;
      const start = range.next;
      if (length > 0)
        assignment.set(
          topicId,
          Array.from({ length }, (_, index) => start + index),
        );
      range.next += length;
    }
    assignments.set(memberId, assignment);
  }
  return localizeRange(members, assignments, counts, zones);
}

/** Sorts static members before dynamic ones, and by instance id. That order survives a restart, which changes member ids. */
function byInstanceThenMember(a: AssignorMember, b: AssignorMember): number {
  if (a.instanceId !== undefined && b.instanceId !== undefined) return compare(a.instanceId, b.instanceId);
  if (a.instanceId !== undefined) return -1;
  return b.instanceId === undefined ? compare(a.memberId, b.memberId) : 1;
}

function compare(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

// --- uniform ---

/** A member and its partitions while the assignment is computed. */
interface Holder {
  readonly member: AssignorMember;
  readonly partitions: Map<string, Set<number>>;
  count: number;
}

interface LoosePartition {
  readonly topicId: string;
  readonly partition: number;
}

export function assignUniform(members: readonly AssignorMember[], counts: PartitionCounts, zones?: Zones): Map<string, Assignment> {
  const first = members[0];
  if (first === undefined) return new Map();
  const isHomogeneous = members.every(({ topicIds }) => isSameSet(topicIds, first.topicIds));
  const holders = members.map((member): Holder => ({ member, partitions: new Map(), count: 0 }));
  const taken = keepBefore(holders, counts);
  if (isHomogeneous) fillQuotas(holders, taken, first.topicIds, counts);
  else {
    placeByLoad(holders, taken, counts);
    balance(holders);
  }
  return localizeUniform(members, new Map(holders.map((holder) => [holder.member.memberId, toAssignment(holder)])), zones);
}

/**
 * Makes the assignment sticky. Each member keeps its previous partitions of the topics that it still subscribes to. If several members had
 * the same partition, the first one keeps it. Returns the kept partitions by topic id.
 */
function keepBefore(holders: readonly Holder[], counts: PartitionCounts): Map<string, Set<number>> {
  const taken = new Map<string, Set<number>>();
  for (const holder of holders) {
    for (const [topicId, partitions] of holder.member.before) {
      if (!holder.member.topicIds.has(topicId)) continue;
      const count = countOf(counts, topicId);
      const ofTopic = taken.getOrInsertComputed(topicId, () => new Set());
      for (const partition of partitions) {
        if (partition < 0 || partition >= count || ofTopic.has(partition)) continue;
        ofTopic.add(partition);
        give(holder, topicId, partition);
      }
    }
  }
  return taken;
}

/**
 * Balances members that all subscribe to the same topics. Each member gets an equal share of the partitions, give or take one. A member
 * that has more than its share gives up the excess.
 */
function fillQuotas(
  holders: readonly Holder[],
  taken: ReadonlyMap<string, ReadonlySet<number>>,
  topicIds: ReadonlySet<string>,
  counts: PartitionCounts,
): void {
  const loose: LoosePartition[] = [];
  let total = 0;
  for (const topicId of topicIds) {
    const count = countOf(counts, topicId);
    total += count;
    const ofTopic = taken.get(topicId);
    for (let partition = 0; partition < count; partition++) if (ofTopic?.has(partition) !== true) loose.push({ topicId, partition });
  }
  const least = Math.floor(total / holders.length);
  let extras = total % holders.length;
  // The partitions may not divide evenly: 10 partitions for 4 members are 2 each and 2 extras. Members that already have more than the
  // minimum get the extras first, one each.
  const keepsExtra = new Set<Holder>();
  for (const holder of holders) {
    if (holder.count <= least || extras === 0) continue;
    keepsExtra.add(holder);
    extras -= 1;
  }
  for (const holder of holders) {
    const quota = least + (keepsExtra.has(holder) ? 1 : 0);
    for (const partition of lastOf(holder, holder.count - quota)) {
      remove(holder, partition.topicId, partition.partition);
      loose.push(partition);
    }
  }
  let next = 0;
  for (const holder of holders) {
    let quota = least;
    if (keepsExtra.has(holder)) quota += 1;
    else if (extras > 0) {
      quota += 1;
      extras -= 1;
    }
    for (; holder.count < quota; next++) {
      const partition = loose[next];
      assert(partition !== undefined, "there are fewer partitions than quotas");
      give(holder, partition.topicId, partition.partition);
    }
  }
  assert(next === loose.length, "partitions are left over");
}

/**
 * Gives each unassigned partition to the subscriber that has the fewest partitions. Topics with the fewest subscribers are assigned first,
 * because they leave the least choice.
 */
function placeByLoad(holders: readonly Holder[], taken: ReadonlyMap<string, ReadonlySet<number>>, counts: PartitionCounts): void {
  const subscribers = subscribersOf(holders);
  const topicIds = [...subscribers.keys()].sort((a, b) => (subscribers.get(a)?.length ?? 0) - (subscribers.get(b)?.length ?? 0));
  for (const topicId of topicIds) {
    const heap = new HolderHeap(subscribers.get(topicId) ?? []);
    const ofTopic = taken.get(topicId);
    for (let partition = 0; partition < countOf(counts, topicId); partition++) {
      if (ofTopic?.has(partition) === true) continue;
      give(heap.least, topicId, partition);
      heap.settleLeast();
    }
  }
}

/**
 * Moves partitions from one member to another that has at least two partitions fewer, until no such move is left. The loop ends, because
 * each move lowers the sum of the squared partition counts.
 */
function balance(holders: readonly Holder[]): void {
  const subscribers = subscribersOf(holders);
  const budget = { checks: MAX_CHAIN_CHECKS };
  for (let hasMoved = true; hasMoved;) {
    hasMoved = false;
    for (const [topicId, of] of subscribers) {
      while (moveOne(topicId, of)) hasMoved = true;
    }
    if (!hasMoved) hasMoved = moveAlongChains(holders, subscribers, budget);
  }
}

/**
 * Limits the search for chains of members to pass partitions along (`moveAlongChains`). One assignment may visit members this many times,
 * which takes some tens of milliseconds. Because of the limit, a group of thousands of members with different topics may end up less
 * balanced.
 */
const MAX_CHAIN_CHECKS = 1_000_000;

/**
 * Balances members that have no topic in common, by passing partitions along a chain of other members. For example, A has 3 partitions, B
 * has 2 and C has 1. A gives one to B, and B gives C a partition of another topic. Returns whether any partition has moved.
 */
function moveAlongChains(
  holders: readonly Holder[],
  subscribers: ReadonlyMap<string, readonly Holder[]>,
  budget: { checks: number },
): boolean {
  let hasMoved = false;
  /**
   * The members that an unsuccessful search has visited. That search found no member with at least two partitions fewer, so no chain
   * through these members can succeed. Later searches skip them.
   */
  const settled = new Set<Holder>();
  for (const holder of [...holders].sort((a, b) => b.count - a.count)) {
    while (!settled.has(holder) && budget.checks > 0) {
      const steps = findChain(holder, subscribers, settled, budget);
      for (const { from, topicId, to } of steps) {
        const partition = choosePartition(from, topicId);
        remove(from, topicId, partition);
        give(to, topicId, partition);
        hasMoved = true;
      }
    }
  }
  return hasMoved;
}

interface ChainStep {
  readonly from: Holder;
  readonly topicId: string;
  readonly to: Holder;
}

/**
 * Searches for a chain of members through which `source` can pass a partition to a member that has at least two partitions fewer. Returns
 * the steps from last to first, so that each member gives a partition before it receives one. The result is empty if there is no such
 * chain.
 */
function findChain(
  source: Holder,
  subscribers: ReadonlyMap<string, readonly Holder[]>,
  settled: Set<Holder>,
  budget: { checks: number },
): ChainStep[] {
  const reachedBy = new Map<Holder, ChainStep | undefined>([[source, undefined]]);
  const seenTopics = new Set<string>();
  for (const from of reachedBy.keys()) {
    for (const topicId of from.partitions.keys()) {
      if (seenTopics.has(topicId)) continue;
      seenTopics.add(topicId);
      const takers = subscribers.get(topicId) ?? [];
      budget.checks -= takers.length;
      for (const to of takers) {
        if (reachedBy.has(to) || settled.has(to)) continue;
        reachedBy.set(to, { from, topicId, to });
        if (source.count - to.count < 2) continue;
        const steps: ChainStep[] = [];
        for (let step = reachedBy.get(to); step !== undefined; step = reachedBy.get(step.from)) steps.push(step);
        return steps;
      }
    }
  }
  for (const holder of reachedBy.keys()) settled.add(holder);
  return [];
}

function moveOne(topicId: string, subscribers: readonly Holder[]): boolean {
  let most: Holder | undefined;
  let least: Holder | undefined;
  for (const holder of subscribers) {
    if (holder.partitions.has(topicId) && (most === undefined || holder.count > most.count)) most = holder;
    if (least === undefined || holder.count < least.count) least = holder;
  }
  if (most === undefined || least === undefined || most.count - least.count < 2) return false;
  const partition = choosePartition(most, topicId);
  remove(most, topicId, partition);
  give(least, topicId, partition);
  return true;
}

/**
 * Chooses the partition of the topic that the member gives away. It prefers one that the member did not have in the previous assignment,
 * because that one changes its owner anyway.
 */
function choosePartition(holder: Holder, topicId: string): number {
  const before = new Set(holder.member.before.get(topicId));
  let chosen: number | undefined;
  for (const partition of holder.partitions.get(topicId) ?? []) {
    chosen = partition;
    if (!before.has(partition)) break;
  }
  assert(chosen !== undefined, "a member has no partition of a topic it is listed for");
  return chosen;
}

function subscribersOf(holders: readonly Holder[]): Map<string, Holder[]> {
  const subscribers = new Map<string, Holder[]>();
  for (const holder of holders) {
    for (const topicId of holder.member.topicIds) {
      subscribers.getOrInsert(topicId, []).push(holder);
    }
  }
  return subscribers;
}

/** A min-heap of members by partition count. Only the top member ever gets more partitions. */
class HolderHeap {
  readonly #holders: Holder[];

  constructor(holders: readonly Holder[]) {
    // A sorted array already satisfies the heap order.
    this.#holders = [...holders].sort((a, b) => a.count - b.count);
  }

  get least(): Holder {
    const least = this.#holders[0];
    assert(least !== undefined, "a subscribed topic has no subscriber");
    return least;
  }

  /** Restores the heap order after the top member has got a partition. */
  settleLeast(): void {
    const holders = this.#holders;
    for (let at = 0; ;) {
      let least = at;
      for (const child of [2 * at + 1, 2 * at + 2]) {
        if (child < holders.length && (holders[child] as Holder).count < (holders[least] as Holder).count) least = child;
      }
      if (least === at) return;
      [holders[at], holders[least]] = [holders[least] as Holder, holders[at] as Holder];
      at = least;
    }
  }
}

function give(holder: Holder, topicId: string, partition: number): void {
  holder.partitions.getOrInsertComputed(topicId, () => new Set()).add(partition);
  holder.count += 1;
}

function remove(holder: Holder, topicId: string, partition: number): void {
  const partitions = holder.partitions.get(topicId);
  assert(partitions?.delete(partition) === true, "a member does not have the partition that is taken from it");
  if (partitions.size === 0) holder.partitions.delete(topicId);
  holder.count -= 1;
}

/** Returns the last `count` partitions of a member, so that the ones it received last move first. */
function lastOf({ partitions }: Holder, count: number): LoosePartition[] {
  if (count <= 0) return [];
  const all: LoosePartition[] = [];
  for (const [topicId, of] of partitions) for (const partition of of) all.push({ topicId, partition });
  return all.slice(-count);
}

function toAssignment({ partitions }: Holder): Assignment {
  if (partitions.size === 0) return NO_ASSIGNMENT;
  return new Map(Array.from(partitions, ([topicId, of]) => [topicId, [...of].sort((a, b) => a - b)]));
}

function countOf(counts: PartitionCounts, topicId: string): number {
  const count = counts.get(topicId);
  assert(count !== undefined, "a subscribed topic has no partition count");
  return count;
}

function isSameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const element of a) if (!b.has(element)) return false;
  return true;
}
