/**
 * Turns a ShareGroupHeartbeat into the records to write, and the response to send once they are durable. The functions are pure.
 *
 * A heartbeat has five steps:
 * 1. It creates or updates its member.
 * 2. It raises the group epoch if subscriptions or topics have changed, or if partitions were initialized.
 * 3. It computes a new target if one is due. Only initialized partitions are assigned.
 * 4. It gives the member its target.
 * 5. It marks partitions without state as initializing.
 */
import { isSameList } from "../../base/collections/lists.ts";
import { type Assignment, type HeartbeatAnswer, NO_ASSIGNMENT } from "../consumer/consumer-group-types.ts";
import { type HashedTopic, hashTopics } from "../consumer/topic-hash.ts";
import { isSameAssignment } from "../consumer/topic-partitions.ts";
import {
  changedCounts,
  findFull,
  isTargetDue,
  memberTombstones,
  refuseEpoch,
  refuseUnknown,
  sortedUnique,
} from "../members/member-plans.ts";
import { type Plan, type Refusal, refuse } from "../members/member-types.ts";
import type { FindOwnerZone, Speaker, Zones } from "../zones/group-zones.ts";
import { NO_SHARE_PROGRESS, type ShareGroup } from "./share-group.ts";
import type { ShareChange, ShareHeartbeat, ShareMember, ShareProgress, ShareSubscription, ShareWords } from "./share-group-types.ts";
import { assignSimple } from "./simple-assignor.ts";
import { allPartitions, beginInitializing } from "./state-index.ts";

export interface ShareContext {
  readonly nowMs: number;
  readonly maxSize: number;
  readonly heartbeatIntervalMs: number;
  /** The minimum time between two target assignments. */
  readonly assignmentIntervalMs: number;
  getTopic(name: string): HashedTopic | undefined;
  readonly findOwnerZone: FindOwnerZone;
}

interface Target {
  readonly epoch: number;
  readonly assignment: Assignment;
}

export function planShareHeartbeat(
  group: ShareGroup,
  request: ShareHeartbeat,
  context: ShareContext,
): Plan<ShareWords, HeartbeatAnswer> | Refusal {
  const { memberId, memberEpoch } = request;
  const before = group.getMember(memberId);
  const refusal = findFull(group, memberId, undefined, context.maxSize) ?? findEpochError(group, before, request);
  if (refusal !== undefined) return refusal;
  const changes: ShareChange[] = [];
  const subscription = mergeSubscription(before?.subscription, request);
  if (before === undefined || !isSameSubscription(before.subscription, subscription))
    changes.push({ kind: "member", memberId, value: subscription });

  const topicsBefore = before?.subscription.topics ?? [];
  const hasTopicsChanged = !isSameList(topicsBefore, subscription.topics);
  let { epoch, index } = group;
  if (hasTopicsChanged || group.isMetadataStale) {
    const topics = findTopics(changedCounts(group.topicCounts(), topicsBefore, subscription.topics).keys(), context);
    const metadataHash = hashTopics(topics);
    if (hasTopicsChanged || metadataHash !== group.metadataHash || hasUnassigned(group, topics)) {
      epoch += 1;
      changes.push({ kind: "group-epoch", value: { epoch, metadataHash } });
    }
    const wanted = topics.map(
      ({ topicId, name, partitionCount }) => [topicId, { name, partitions: allPartitions(partitionCount) }] as const,
    );
    index = beginInitializing(index, new Map(wanted));
  }

  const known = before?.progress ?? NO_SHARE_PROGRESS;
  const target = planTarget(group, { memberId, subscription, progress: known, zone: request.zone }, epoch, context, changes);
  const isDue = target.epoch !== known.epoch || epoch !== group.epoch;
  const progress = isDue ? reconcile(known, target, findTopics(subscription.topics, context)) : known;
  if (progress !== known) changes.push({ kind: "progress", memberId, value: progress });
  if (index !== group.index) changes.push({ kind: "state-index", value: index });

  const isTold = memberEpoch === 0 || request.topics !== undefined || !isSameAssignment(known.assigned, progress.assigned);
  const { heartbeatIntervalMs } = context;
  return {
    changes,
    answer: { memberId, memberEpoch: progress.epoch, heartbeatIntervalMs, assignment: isTold ? progress.assigned : undefined },
  };
}

/**
 * Checks the member epoch of a heartbeat. The member's previous epoch is accepted too, because the response with the new one may have been
 * lost.
 */
function findEpochError(
  group: ShareGroup,
  member: ShareMember | undefined,
  { memberId, memberEpoch }: ShareHeartbeat,
): Refusal | undefined {
  if (memberEpoch === 0) return undefined;
  if (member === undefined) return refuseUnknown(group, memberId);
  const { epoch, previousEpoch } = member.progress;
  if (memberEpoch > epoch) return refuseEpoch("share", memberEpoch, epoch);
  if (memberEpoch === epoch || memberEpoch === previousEpoch) return undefined;
  return refuse(
    "fenced-member-epoch",
    `The share group member has a smaller member epoch (${memberEpoch}) than the one known by the group coordinator (${epoch}), and it does not ` +
      `match the previous member epoch (${previousEpoch}). The member must abandon all its partitions and rejoin.`,
  );
}

function mergeSubscription(base: ShareSubscription | undefined, request: ShareHeartbeat): ShareSubscription {
  return {
    rackId: request.rackId ?? base?.rackId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    topics: request.topics === undefined ? (base?.topics ?? []) : sortedUnique(request.topics),
  };
}

function isSameSubscription(a: ShareSubscription, b: ShareSubscription): boolean {
  return a.rackId === b.rackId && a.clientId === b.clientId && a.clientHost === b.clientHost && isSameList(a.topics, b.topics);
}

function findTopics(names: Iterable<string>, context: ShareContext): HashedTopic[] {
  return [...names].flatMap((name) => context.getTopic(name) ?? []);
}

/**
 * Returns true if some partitions are missing from the share group's target assignment, because their share state was initialized after it
 * was computed. Returns false if a new target assignment is due anyway, because that one will include them.
 */
function hasUnassigned(group: ShareGroup, topics: readonly HashedTopic[]): boolean {
  if (group.epoch > group.targetEpoch) return false;
  return topics.some(({ topicId }) => {
    const assigned = new Set(
      group
        .targets()
        .values()
        .flatMap((target) => target.get(topicId) ?? []),
    );
    return group.index.initialized.get(topicId)?.partitions.some((partition) => !assigned.has(partition)) === true;
  });
}

function planTarget(
  group: ShareGroup,
  updated: ShareMember & Speaker,
  epoch: number,
  context: ShareContext,
  changes: ShareChange[],
): Target {
  if (epoch <= group.targetEpoch || !isTargetDue(group, context))
    return { epoch: group.targetEpoch, assignment: group.getTarget(updated.memberId) };
  const members = [...[...group.members()].filter(({ memberId }) => memberId !== updated.memberId), updated];
  const assignments = assignShares(group, members, group.zones.find(members, context.findOwnerZone, updated), context);
  for (const [memberId, value] of assignments) {
    const known = group.targets().get(memberId);
    if (known === undefined || !isSameAssignment(known, value)) changes.push({ kind: "target", memberId, value });
  }
  changes.push({ kind: "target-epoch", value: { epoch, timestampMs: context.nowMs } });
  return { epoch, assignment: assignments.get(updated.memberId) ?? NO_ASSIGNMENT };
}

export function assignShares(
  group: ShareGroup,
  members: readonly ShareMember[],
  zones: Zones | undefined,
  context: ShareContext,
): Map<string, Assignment> {
  const assignable = new Map<string, readonly number[]>();
  const subscribers = members.map(({ memberId, subscription }) => {
    const topicIds = new Set(findTopics(subscription.topics, context).map(({ topicId }) => topicId));
    for (const topicId of topicIds) assignable.set(topicId, group.index.initialized.get(topicId)?.partitions ?? []);
    return { memberId, topicIds, before: group.getTarget(memberId) };
  });
  return assignSimple(subscribers, assignable, zones);
}

/**
 * Gives a share group member its target assignment. Topics that the member no longer subscribes to are left out, because the target may be
 * older than the subscription. Returns `known` itself if nothing changes.
 */
function reconcile(known: ShareProgress, target: Target, subscribed: readonly HashedTopic[]): ShareProgress {
  const topicIds = new Set(subscribed.map(({ topicId }) => topicId));
  const assigned = new Map([...target.assignment].filter(([topicId]) => topicIds.has(topicId)));
  if (target.epoch !== known.epoch) return { epoch: target.epoch, previousEpoch: known.epoch, assigned };
  return isSameAssignment(known.assigned, assigned) ? known : { ...known, assigned };
}

/** Removes members. The next heartbeat of a remaining member computes the new target. */
export function planShareRemoval(group: ShareGroup, members: readonly ShareMember[], context: ShareContext): ShareChange[] {
  const changes: ShareChange[] = members.flatMap(({ memberId }) => memberTombstones<ShareWords>(memberId));
  const named = members.flatMap(({ subscription }) => subscription.topics);
  const metadataHash = hashTopics(findTopics(changedCounts(group.topicCounts(), named, []).keys(), context));
  const epoch = group.epoch + 1;
  changes.push({ kind: "group-epoch", value: { epoch, metadataHash } });
  // The group becomes empty, so no heartbeat will compute a target assignment. The target epoch is therefore raised here.
  if (members.length === group.size) changes.push({ kind: "target-epoch", value: { epoch, timestampMs: 0 } });
  return changes;
}
