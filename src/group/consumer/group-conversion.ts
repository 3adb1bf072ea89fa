/**
 * Converts a group between the protocols while it is in use (KIP-848, `group.consumer.migration.policy`). A classic group of consumers
 * becomes a consumer group when the first member with the new protocol joins. It becomes classic again when the last such member has left.
 * Members keep their partitions.
 */

import { readAssignment, readSubscription } from "../../protocol/consumer-protocol.ts";
import type { ClassicGroup } from "../classic/classic-group.ts";
import type { StoredGroup } from "../classic/group-host.ts";
import { metadataOf } from "../classic/group-roster.ts";
import { CONSUMER_PROTOCOL_TYPE } from "../classic/subscription.ts";
import { NO_BYTES } from "../group-types.ts";
import { sortedUnique } from "../members/member-plans.ts";
import { refuse } from "../members/member-types.ts";
import type { ConsumerGroup } from "./consumer-group.ts";
import type { Assignment, ConsumerMember, GroupChange, MemberSubscription, Refusal } from "./consumer-group-types.ts";
import { toTopicIds, writeAssignment } from "./embedded-protocol.ts";
import { type HashedTopic, hashTopics } from "./topic-hash.ts";
import { partitionsOf, unionOf } from "./topic-partitions.ts";

export interface MigrationPolicy {
  readonly canUpgrade: boolean;
  readonly canDowngrade: boolean;
}

/** Parses `group.consumer.migration.policy`. */
export function migrationPolicyOf(value: string): MigrationPolicy {
  const name = value.trim().toLowerCase();
  return { canUpgrade: name === "bidirectional" || name === "upgrade", canDowngrade: name === "bidirectional" || name === "downgrade" };
}

// --- upgrade ---

export interface UpgradeContext {
  readonly policy: MigrationPolicy;
  /** The most members that a consumer group may have. */
  readonly maxSize: number;
  getTopic(name: string): HashedTopic | undefined;
}

/** Returns the records that create the consumer group, in the order in which Kafka writes them. */
export function planUpgrade(group: ClassicGroup, context: UpgradeContext): readonly GroupChange[] | Refusal {
  const cannot = (why: string): Refusal =>
    refuse("group-not-found", `Cannot upgrade classic group ${group.groupId} to consumer group because ${why}.`);
  if (!context.policy.canUpgrade) return cannot("online upgrade is disabled");
  if (!group.usesConsumerProtocol) return cannot("the group does not use the consumer embedded protocol");
  if (group.roster.size > context.maxSize) return cannot("the group size exceeds the consumer group maximum size");
  const subscriptions: GroupChange[] = [];
  const targets: GroupChange[] = [];
  const claims: Claim[] = [];
  const names = new Set<string>();
  const epoch = group.generation;
  for (const member of group.roster.all()) {
    const { memberId } = member;
    const metadata = group.protocolName === undefined ? NO_BYTES : metadataOf(member, group.protocolName);
    const subscription = readSubscription(metadata.length > 0 ? metadata : (member.protocols[0]?.metadata ?? NO_BYTES));
    const assignment = readAssignment(member.assignment);
    if (assignment === undefined) return cannot("the embedded consumer protocol is malformed");
    if (assignment.hasUserData) {
      return refuse(
        "group-not-found",
        `Cannot upgrade classic group ${group.groupId} to consumer group because an unsupported custom assignor is in use. ` +
          "Please refer to the documentation or switch to a default assignor before re-attempting the upgrade.",
      );
    }
    if (subscription === undefined) return cannot("the embedded consumer protocol is malformed");
    for (const topic of subscription.topics) names.add(topic);
    const partitions = toTopicIds(assignment.partitions, context.getTopic);
    const value: MemberSubscription = {
      instanceId: member.groupInstanceId,
      rackId: subscription.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      topics: sortedUnique(subscription.topics),
      pattern: "",
      serverAssignor: undefined,
      classic: { sessionTimeoutMs: member.sessionTimeoutMs, protocols: member.protocols },
    };
    subscriptions.push({ kind: "member", memberId, value });
    targets.push({ kind: "target", memberId, value: partitions });
    claims.push({ memberId, assigned: partitions, claimed: toTopicIds(subscription.owned, context.getTopic) });
  }
  const topics = [...names].map((name) => context.getTopic(name)).filter((topic) => topic !== undefined);
  return [
    ...subscriptions,
    { kind: "group-epoch", value: { epoch, metadataHash: hashTopics(topics) } },
    ...targets,
    // The timestamp says when the target assignment was last computed. With 0, the next heartbeat may compute one without waiting for the
    // assignment interval.
    { kind: "target-epoch", value: { epoch, timestampMs: 0 } },
    ...planProgresses(claims, epoch),
  ];
}

/**
 * The partitions of a classic member whose group is being upgraded. `assigned` is its current assignment. `claimed` is what it reported as
 * owned in its last JoinGroup. It may not yet have revoked the partitions that are only in `claimed`.
 */
interface Claim {
  readonly memberId: string;
  readonly assigned: Assignment;
  readonly claimed: Assignment;
}

/**
 * Returns the current-assignment record of each classic member of a group that is being upgraded. A cooperative member (KIP-429) may still
 * own partitions that it is no longer assigned, until it revokes them and rejoins. They are recorded as pending revocation, unless another
 * member is assigned them.
 */
function planProgresses(claims: readonly Claim[], epoch: number): GroupChange[] {
  const nameOf = (topicId: string, partition: number): string => `${topicId}-${partition}`;
  const taken = new Set(
    claims.flatMap(({ assigned }) => [...assigned].flatMap(([topicId, of]) => of.map((each) => nameOf(topicId, each)))),
  );
  const ownedSince = (of: readonly number[]): ReadonlyMap<number, number> => new Map(of.map((partition) => [partition, epoch]));
  return claims.map(({ memberId, assigned, claimed }) => {
    const pending = new Map<string, ReadonlyMap<number, number>>();
    for (const [topicId, of] of claimed) {
      const left = of.filter((partition) => !taken.has(nameOf(topicId, partition)));
      for (const partition of left) taken.add(nameOf(topicId, partition));
      if (left.length > 0) pending.set(topicId, ownedSince(left));
    }
    const owned = new Map(Array.from(assigned, ([topicId, of]) => [topicId, ownedSince(of)]));
    const state = pending.size > 0 ? ("unrevoked-partitions" as const) : ("stable" as const);
    return { kind: "progress", memberId, value: { epoch, previousEpoch: epoch, state, assigned: owned, pendingRevocation: pending } };
  });
}

// --- downgrade ---

export interface DowngradeContext {
  readonly policy: MigrationPolicy;
  /** The most members that a classic group may have. */
  readonly classicMaxSize: number;
}

/**
 * Returns whether the consumer group can become a classic group once the members in `leaving` are gone. All remaining members must use the
 * classic protocol.
 */
export function canDowngrade(group: ConsumerGroup, leaving: ReadonlySet<string>, context: DowngradeContext): boolean {
  const remaining = group.size - leaving.size;
  let leavingClassic = 0;
  for (const memberId of leaving) if (group.getMember(memberId)?.subscription.classic !== undefined) leavingClassic += 1;
  const isAllClassic = group.classicCount - leavingClassic === remaining;
  return remaining > 0 && isAllClassic && context.policy.canDowngrade && remaining <= context.classicMaxSize;
}

/**
 * Returns whether a classic JoinGroup with this instance id converts the group to a classic group. It does if it replaces a static member
 * that is the last one to use the consumer protocol. A join without an instance id never converts the group.
 */
export function downgradesByJoin(group: ConsumerGroup, instanceId: string | undefined, context: DowngradeContext): boolean {
  const known = group.getStaticMember(instanceId);
  if (known === undefined || known.subscription.classic !== undefined || group.classicCount !== group.size - 1) return false;
  return context.policy.canDowngrade && group.size <= context.classicMaxSize;
}

/**
 * Builds the classic group that replaces a consumer group, without the members in `leaving`. Its generation is the group epoch.
 * Each member's assignment includes the partitions that it has yet to revoke. Otherwise those partitions would count as free if the group
 * were upgraded again before the member rejoins.
 */
export function describeDowngraded(
  group: ConsumerGroup,
  leaving: ReadonlySet<string>,
  nowMs: number,
  nameOf: (topicId: string) => string | undefined,
): StoredGroup {
  const staying = [...group.members()].filter(({ memberId }) => !leaving.has(memberId));
  const protocolName = selectProtocol(staying);
  return {
    generation: group.epoch,
    protocolType: CONSUMER_PROTOCOL_TYPE,
    protocolName,
    leaderId: staying[0]?.memberId,
    stateTimestampMs: nowMs,
    members: staying.map(({ memberId, subscription, progress }) => {
      const owned = partitionsOf(unionOf(progress.assigned, progress.pendingRevocation));
      const metadata = subscription.classic?.protocols.find(({ name }) => name === protocolName)?.metadata ?? NO_BYTES;
      const version = readSubscription(metadata)?.version ?? 0;
      return {
        memberId,
        groupInstanceId: subscription.instanceId,
        clientId: subscription.clientId,
        clientHost: subscription.clientHost,
        sessionTimeoutMs: subscription.classic?.sessionTimeoutMs ?? 0,
        rebalanceTimeoutMs: subscription.rebalanceTimeoutMs,
        subscription: metadata,
        protocols: subscription.classic?.protocols,
        assignment: writeAssignment(owned, version, nameOf),
      };
    }),
  };
}

/** Returns the first member's most preferred protocol among those that all members support. */
function selectProtocol(members: readonly ConsumerMember[]): string | undefined {
  const knows = ({ subscription }: ConsumerMember, wanted: string): boolean =>
    subscription.classic?.protocols.some(({ name }) => name === wanted) === true;
  const offered = members[0]?.subscription.classic?.protocols ?? [];
  return offered.find(({ name }) => members.every((member) => knows(member, name)))?.name;
}
