/** Pure functions for the steps of heartbeat handling that consumer, share and streams groups have in common. */
import { assert } from "../../base/assert.ts";
import { isSameList } from "../../base/collections/lists.ts";
import type { MemberGroup } from "./member-group.ts";
import {
  type Change,
  type CommonChange,
  type GroupWords,
  LEAVE_EPOCH,
  LEFT_STATIC_EPOCH,
  type Member,
  type Refusal,
  refuse,
} from "./member-types.ts";

export function findFull<W extends GroupWords>(
  group: MemberGroup<W>,
  memberId: string,
  instanceId: string | undefined,
  maxSize: number,
): Refusal | undefined {
  if (group.size < maxSize || group.getMember(memberId) !== undefined || group.getStaticMember(instanceId) !== undefined) return undefined;
  return refuse("group-full", `The ${group.kind} group has reached its maximum capacity of ${maxSize} members.`);
}

export function refuseUnknown({ groupId }: { readonly groupId: string }, memberId: string): Refusal {
  return refuse("unknown-member", `Member ${memberId} is not a member of group ${groupId}.`);
}

export function refuseFenced(memberId: string, instanceId: string, byMemberId: string): Refusal {
  return refuse("fenced-instance", `Static member ${memberId} with instance id ${instanceId} was fenced by member ${byMemberId}.`);
}

export function refuseEpoch(kind: string, memberEpoch: number, knownEpoch: number): Refusal {
  return refuse(
    "fenced-member-epoch",
    `The ${kind} group member has a ${memberEpoch > knownEpoch ? "greater" : "smaller"} member epoch (${memberEpoch}) than the one known by the ` +
      `group coordinator (${knownEpoch}). The member must abandon all its partitions and rejoin.`,
  );
}

/**
 * Returns whether a new target assignment may be computed. It may if the last one is at least `assignmentIntervalMs` old, or has a
 * timestamp in the future. Such a timestamp comes from a clock that was ahead: another broker's, or this one's before it was set back.
 */
export function isTargetDue(
  { targetTimestampMs }: { readonly targetTimestampMs: number },
  { nowMs, assignmentIntervalMs }: { readonly nowMs: number; readonly assignmentIntervalMs: number },
): boolean {
  return nowMs >= targetTimestampMs + assignmentIntervalMs || nowMs < targetTimestampMs;
}

/**
 * Transfers a static member's subscription and assignment to its new member id, starting at member epoch 0. It appends the necessary
 * records to `changes`. The old member's tombstones come first, and loading the group from the log depends on that order.
 */
export function takePlace<W extends GroupWords>(
  group: MemberGroup<W>,
  replaced: Member<W>,
  memberId: string,
  changes: Change<W>[],
): W["progress"] {
  const progress = { ...replaced.progress, epoch: 0, previousEpoch: 0 };
  changes.push(
    ...memberTombstones<W>(replaced.memberId),
    { kind: "member", memberId, value: replaced.subscription },
    { kind: "target", memberId, value: group.getTarget(replaced.memberId) },
    { kind: "progress", memberId, value: progress },
  );
  return progress;
}

export function memberTombstones<W extends GroupWords>(memberId: string): CommonChange<W>[] {
  return [
    { kind: "progress", memberId, value: undefined },
    { kind: "target", memberId, value: undefined },
    { kind: "member", memberId, value: undefined },
  ];
}

export interface Leaving<W extends GroupWords> {
  readonly member: Member<W>;
  /** True if a static member leaves only temporarily, and will rejoin with the same instance id. */
  readonly isTemporary: boolean;
}

export function findLeaving<W extends GroupWords>(
  group: MemberGroup<W>,
  request: { readonly memberId: string; readonly memberEpoch: number; readonly instanceId?: string | undefined },
): Leaving<W> | Refusal {
  const { memberId, instanceId, memberEpoch } = request;
  assert(memberEpoch === LEAVE_EPOCH || memberEpoch === LEFT_STATIC_EPOCH, "a heartbeat that does not leave is taken for one that does");
  if (instanceId === undefined) {
    const member = group.getMember(memberId);
    return member === undefined ? refuseUnknown(group, memberId) : { member, isTemporary: false };
  }
  const member = group.getStaticMember(instanceId);
  if (member === undefined) return refuse("unknown-member", `Instance id ${instanceId} is unknown.`);
  if (member.memberId !== memberId) return refuseFenced(memberId, instanceId, member.memberId);
  return { member, isTemporary: memberEpoch === LEFT_STATIC_EPOCH };
}

// --- helpers for lists of names, and for maps that count names ---

export function sortedUnique(names: readonly string[]): string[] {
  return [...new Set(names)].sort();
}

export function count(counts: Map<string, number>, key: string, change: number): void {
  const next = (counts.get(key) ?? 0) + change;
  if (next === 0) counts.delete(key);
  else counts.set(key, next);
}

export function changedCounts(
  counts: ReadonlyMap<string, number>,
  gone: readonly string[],
  come: readonly string[],
): ReadonlyMap<string, number> {
  if (isSameList(gone, come)) return counts;
  const changed = new Map(counts);
  for (const key of gone) count(changed, key, -1);
  for (const key of come) count(changed, key, 1);
  return changed;
}
