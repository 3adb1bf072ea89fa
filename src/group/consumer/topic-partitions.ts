/** Sets of partitions by topic, for the assignments of consumer groups. */
import { isSameList } from "../../base/collections/lists.ts";
import type { Assignment, OwnedPartitions } from "./consumer-group-types.ts";

/** Returns the owned partitions without their epochs. */
export function partitionsOf(owned: OwnedPartitions): Assignment {
  return new Map(Array.from(owned, ([topicId, epochs]) => [topicId, [...epochs.keys()].sort((a, b) => a - b)]));
}

export function isSameAssignment(a: Assignment, b: Assignment): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId);
    if (others === undefined || !isSameList(partitions, others)) return false;
  }
  return true;
}

/** Compares the partitions, and ignores their epochs. */
export function hasSamePartitions(a: OwnedPartitions, b: OwnedPartitions): boolean {
  return isSame(a, b, (_, other) => other !== undefined);
}

/** Compares the partitions and their epochs. */
export function isSameOwned(a: OwnedPartitions, b: OwnedPartitions): boolean {
  return isSame(a, b, (epoch, other) => epoch === other);
}

/** `matches` receives the epoch of each partition of `a`, and its epoch in `b`. The latter is undefined if `b` lacks the partition. */
function isSame(a: OwnedPartitions, b: OwnedPartitions, matches: (epoch: number, other: number | undefined) => boolean): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId);
    if (others === undefined || others.size !== partitions.size) return false;
    for (const [partition, epoch] of partitions) if (!matches(epoch, others.get(partition))) return false;
  }
  return true;
}

/** Returns whether every partition in `claimed` is also in `owned`. */
export function isWithin(claimed: Assignment, owned: OwnedPartitions): boolean {
  for (const [topicId, partitions] of claimed) {
    const known = owned.get(topicId);
    if (known === undefined || partitions.some((partition) => !known.has(partition))) return false;
  }
  return true;
}

/** Returns whether any partition in `claimed` is also in `owned`. */
export function overlaps(claimed: Assignment, owned: OwnedPartitions): boolean {
  for (const [topicId, partitions] of claimed) {
    const known = owned.get(topicId);
    if (known !== undefined && partitions.some((partition) => known.has(partition))) return true;
  }
  return false;
}

export function* eachPartition(owned: OwnedPartitions): Generator<readonly [string, number]> {
  for (const [topicId, partitions] of owned) for (const partition of partitions.keys()) yield [topicId, partition];
}

/** Returns the partitions that are in `a` or in `b`. */
export function unionOf(a: OwnedPartitions, b: OwnedPartitions): OwnedPartitions {
  if (a.size === 0) return b;
  if (b.size === 0) return a;
  const union = new Map<string, ReadonlyMap<number, number>>(a);
  for (const [topicId, partitions] of b) union.set(topicId, new Map([...(union.get(topicId) ?? []), ...partitions]));
  return union;
}

export function* eachAssigned(assignment: Assignment): Generator<readonly [topicId: string, partition: number], void> {
  for (const [topicId, partitions] of assignment) for (const partition of partitions) yield [topicId, partition];
}
