/**
 * Serves members of the classic protocol in a consumer-protocol group (KIP-848 online migration). JoinGroup acts as their heartbeat, the
 * generation is their member epoch, and SyncGroup returns their assignment. They are told to rejoin when their assignment changes.
 *
 * Neighbours: `consumer-heartbeat.ts` (what a join does to the group), `shard-consumer-groups.ts` (timers, writing), `group-conversion.ts`.
 */

import { readSubscription } from "../../protocol/consumer-protocol.ts";
import { copyProtocols } from "../classic/group-roster.ts";
import { CONSUMER_PROTOCOL_TYPE } from "../classic/subscription.ts";
import type { GroupError, JoinAnswer, JoinRequest, MemberIdentity, SyncAnswer, SyncRequest } from "../group-types.ts";
import { findFull, isTargetDue, sortedUnique } from "../members/member-plans.ts";
import { refuse } from "../members/member-types.ts";
import type { ConsumerGroup } from "./consumer-group.ts";
import { type ConsumerMember, isRefusal, type Refusal } from "./consumer-group-types.ts";
import { type Plan, type PlanContext, planMember } from "./consumer-heartbeat.ts";
import { toTopicIds, writeAssignment } from "./embedded-protocol.ts";
import { partitionsOf } from "./topic-partitions.ts";

export interface JoinPlan extends Plan<JoinAnswer> {
  readonly hasSubscriptionChanged: boolean;
}

/**
 * Returns the records to write and the response for a classic JoinGroup to a consumer-protocol group. `memberId` is the request's member
 * id, or a new one. `downgrades` says that this join converts the group to a classic group.
 */
export function planJoin(
  group: ConsumerGroup,
  request: JoinRequest,
  memberId: string,
  downgrades: boolean,
  context: PlanContext,
): JoinPlan | Refusal {
  const { groupInstanceId } = request;
  const full = findFull(group, memberId, groupInstanceId, context.maxSize);
  if (full !== undefined) return full;
  const [first] = request.protocols;
  const isSupported = request.protocols.some(({ name }) => group.supporters(name) === group.classicCount);
  const subscription = first === undefined ? undefined : readSubscription(first.metadata);
  if (request.protocolType !== CONSUMER_PROTOCOL_TYPE || !isSupported || first === undefined || subscription === undefined) {
    return refuse("inconsistent-protocol", `Member ${memberId}'s protocols are not supported.`);
  }
  if (request.memberId === "" && groupInstanceId === undefined && request.requiresKnownMemberId) return refuse("member-id-required", "");
  const found = findJoining(group, request, memberId);
  if (isRefusal(found)) return found;
  const base = found.before ?? found.replaced;
  const planned = planMember(
    group,
    {
      memberId,
      ...found,
      subscription: {
        clientId: request.clientId,
        clientHost: request.clientHost,
        instanceId: groupInstanceId ?? base?.subscription.instanceId,
        rackId: subscription.rackId ?? base?.subscription.rackId,
        rebalanceTimeoutMs: request.rebalanceTimeoutMs,
        topics: sortedUnique(subscription.topics),
        pattern: "",
        serverAssignor: base?.subscription.serverAssignor,
        classic: { sessionTimeoutMs: request.sessionTimeoutMs, protocols: copyProtocols(request.protocols) },
      },
      owned: toTopicIds(subscription.owned, context.getTopic),
      zone: request.zone,
      downgrades,
    },
    context,
  );
  if (isRefusal(planned)) return planned;
  const answer = {
    memberId,
    generation: planned.answer.progress.epoch,
    protocolType: CONSUMER_PROTOCOL_TYPE,
    protocolName: first.name,
    leaderId: "",
    skipAssignment: false,
    members: [],
  };
  return { changes: planned.changes, answer, hasSubscriptionChanged: planned.answer.hasSubscriptionChanged };
}

function findJoining(group: ConsumerGroup, request: JoinRequest, memberId: string) {
  const { groupInstanceId } = request;
  if (groupInstanceId === undefined) return { before: group.getMember(memberId), replaced: undefined };
  const known = group.getStaticMember(groupInstanceId);
  if (request.memberId === "") return { before: undefined, replaced: known };
  if (known === undefined) return refuse("unknown-member", `Instance id ${groupInstanceId} is unknown.`);
  if (known.memberId !== memberId) {
    const message = `Static member ${memberId} with instance id ${groupInstanceId} was fenced by member ${known.memberId}.`;
    return refuse("fenced-instance", message);
  }
  return { before: known, replaced: undefined };
}

/** Finds the classic member that has sent a SyncGroup or a Heartbeat. If the request has an instance id, its member id must match too. */
export function findClassicMember(group: ConsumerGroup, { memberId, groupInstanceId }: MemberIdentity): ConsumerMember | GroupError {
  const member = groupInstanceId === undefined ? group.getMember(memberId) : group.getStaticMember(groupInstanceId);
  if (member === undefined) return "unknown-member";
  if (member.memberId !== memberId) return "fenced-instance";
  return member.subscription.classic === undefined ? "unknown-member" : member;
}

export function findSyncError(group: ConsumerGroup, member: ConsumerMember, request: SyncRequest): GroupError | undefined {
  const { protocolType, protocolName } = request;
  if (request.generation !== member.progress.epoch) return "illegal-generation";
  const told = member.subscription.classic?.protocols[0]?.name;
  if (protocolType !== undefined && protocolType !== CONSUMER_PROTOCOL_TYPE) return "inconsistent-protocol";
  if (protocolName !== undefined && protocolName !== told) return "inconsistent-protocol";
  const isBehind = group.targetEpoch > member.progress.epoch && member.progress.state !== "unrevoked-partitions";
  return isBehind ? "rebalance-in-progress" : undefined;
}

export function describeSync(member: ConsumerMember, { protocolType, protocolName }: SyncRequest, context: PlanContext): SyncAnswer {
  const metadata = member.subscription.classic?.protocols[0]?.metadata;
  const version = metadata === undefined ? 0 : (readSubscription(metadata)?.version ?? 0);
  const assignment = writeAssignment(partitionsOf(member.progress.assigned), version, (topicId) => context.getTopicById(topicId)?.name);
  return { protocolType, protocolName, assignment };
}

/**
 * Returns whether a classic member must rejoin. It must if there is a new target assignment, if it has partitions to revoke, or if the
 * partitions that it waits for are free now.
 */
export function hasToJoinAgain(group: ConsumerGroup, member: ConsumerMember, context: PlanContext): boolean {
  const { epoch, state } = member.progress;
  if (epoch < group.targetEpoch || state === "unrevoked-partitions") return true;
  // A new target assignment is due, but it is computed only during a ConsumerGroupHeartbeat or a JoinGroup. If the group has only classic
  // members, one of them must therefore rejoin.
  if (group.classicCount === group.size && group.epoch > group.targetEpoch && isTargetDue(group, context)) return true;
  return state === "unreleased-partitions" && isAllFree(group, member);
}

function isAllFree(group: ConsumerGroup, { memberId, progress }: ConsumerMember): boolean {
  for (const [topicId, partitions] of group.getTarget(memberId)) {
    const assigned = progress.assigned.get(topicId);
    for (const partition of partitions) {
      if (assigned?.has(partition) !== true && group.getOwner(topicId, partition) !== undefined) return false;
    }
  }
  return true;
}
