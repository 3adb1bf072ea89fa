/**
 * Turns a ConsumerGroupHeartbeat (KIP-848) into the records to write, and the response to send once they are durable. The functions are
 * pure, and receive the time and the topics as arguments.
 *
 * A heartbeat has four steps:
 * 1. It creates or updates its member.
 * 2. It raises the group epoch if subscriptions, the preferred assignor or the topics have changed.
 * 3. It computes a new target assignment if the last one is from an earlier group epoch, and is old enough.
 * 4. It moves the member one step towards its target assignment.
 *
 * Neighbours: `consumer-member.ts` has step 4, and `assignors.ts` step 3. In `classic-members.ts`, a JoinGroup takes the same steps.
 */
import { assert } from "../../base/assert.ts";
import { isSameList } from "../../base/collections/lists.ts";
import {
  changedCounts,
  count,
  findFull,
  isTargetDue,
  memberTombstones,
  refuseEpoch,
  refuseFenced,
  refuseUnknown,
  sortedUnique,
  takePlace,
} from "../members/member-plans.ts";
import { type Plan as MemberPlan, refuse } from "../members/member-types.ts";
import type { FindOwnerZone, Zones } from "../zones/group-zones.ts";
import { ASSIGNORS, type Assignor, type AssignorMember } from "./assignors.ts";
import { type ConsumerGroup, hasLeft, preferredAssignor } from "./consumer-group.ts";
import {
  type Assignment,
  type ConsumerHeartbeat,
  type ConsumerMember,
  type ConsumerWords,
  type GroupChange,
  type HeartbeatAnswer,
  isRefusal,
  LEFT_STATIC_EPOCH,
  type MemberProgress,
  type MemberSubscription,
  NO_ASSIGNMENT,
  NO_PARTITIONS,
  NO_PROGRESS,
  type Refusal,
  type ResolvedPattern,
  type Viewer,
} from "./consumer-group-types.ts";
import { reconcile } from "./consumer-member.ts";
import { type PatternContext, updatePatterns } from "./pattern-topics.ts";
import { type HashedTopic, hashTopics } from "./topic-hash.ts";
import { hasSamePartitions, isSameAssignment, isWithin } from "./topic-partitions.ts";

export interface PlanContext extends PatternContext {
  readonly defaultAssignor: string;
  /** The most members that a consumer group may have. */
  readonly maxSize: number;
  readonly heartbeatIntervalMs: number;
  /** The minimum time between two target assignments. */
  readonly assignmentIntervalMs: number;
  getTopic(name: string): HashedTopic | undefined;
  getTopicById(topicId: string): HashedTopic | undefined;
  readonly findOwnerZone: FindOwnerZone;
}

export type Plan<Answer> = MemberPlan<ConsumerWords, Answer>;

/** A member's state before a request, and what the request says. */
export interface MemberUpdate {
  readonly memberId: string;
  /** Undefined if the member is new. */
  readonly before: ConsumerMember | undefined;
  /** The static member that this one replaces. */
  readonly replaced: ConsumerMember | undefined;
  readonly subscription: MemberSubscription;
  readonly owned: Assignment | undefined;
  /** The zone of the member's connection. */
  readonly zone: string | undefined;
  /**
   * True if this request converts the consumer group to a classic group. The group epoch is then not raised, and no target assignment is
   * computed. So the member keeps its partitions until its next assignment, even if its subscription has changed.
   */
  readonly downgrades?: boolean;
}

export interface UpdatedMember {
  readonly progress: MemberProgress;
  /** True if the member's topics or its pattern have changed. */
  readonly hasSubscriptionChanged: boolean;
}

export function planHeartbeat(group: ConsumerGroup, request: ConsumerHeartbeat, context: PlanContext): Plan<HeartbeatAnswer> | Refusal {
  const { memberId, memberEpoch, owned } = request;
  const full = findFull(group, request.memberId, request.instanceId, context.maxSize);
  if (full !== undefined) return full;
  const found = findMember(group, request);
  if (isRefusal(found)) return found;
  const { before, replaced } = found;
  const base = before ?? replaced;
  if (before?.progress.state === "unknown" && (owned === undefined || owned.size > 0)) {
    return refuse(
      "fenced-member-epoch",
      "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.",
    );
  }
  const update = { memberId, before, replaced, subscription: mergeSubscription(base?.subscription, request), owned, zone: request.zone };
  const planned = planMember(group, update, context);
  if (isRefusal(planned)) return planned;
  const { progress } = planned.answer;
  const isFull =
    request.rebalanceTimeoutMs !== undefined && (request.topics !== undefined || request.pattern !== undefined) && owned !== undefined;
  const isTold = memberEpoch === 0 || isFull || !hasSamePartitions(before?.progress.assigned ?? NO_PARTITIONS, progress.assigned);
  const assignment = isTold ? toAnswer(progress) : undefined;
  const answer = { memberId, memberEpoch: progress.epoch, heartbeatIntervalMs: context.heartbeatIntervalMs, assignment };
  return { changes: planned.changes, answer };
}

function toAnswer({ assigned }: MemberProgress): Assignment {
  return new Map(Array.from(assigned, ([topicId, partitions]) => [topicId, [...partitions.keys()]]));
}

// --- identifying the member ---

interface FoundMember {
  readonly before: ConsumerMember | undefined;
  readonly replaced: ConsumerMember | undefined;
}

function findMember(group: ConsumerGroup, request: ConsumerHeartbeat): FoundMember | Refusal {
  const { memberId, memberEpoch, instanceId } = request;
  if (instanceId !== undefined) return findStatic(group, request, instanceId);
  const before = group.getMember(memberId);
  if (memberEpoch === 0) return { before, replaced: undefined };
  if (before === undefined) return refuseUnknown(group, memberId);
  return findEpochError(before, request) ?? { before, replaced: undefined };
}

function findStatic(group: ConsumerGroup, request: ConsumerHeartbeat, instanceId: string): FoundMember | Refusal {
  const { memberId, memberEpoch } = request;
  const known = group.getStaticMember(instanceId);
  if (memberEpoch !== 0) {
    if (known === undefined) return refuse("unknown-member", `Instance id ${instanceId} is unknown.`);
    if (known.memberId !== memberId) return refuseFenced(memberId, instanceId, known.memberId);
    return findEpochError(known, request) ?? { before: known, replaced: undefined };
  }
  if (known === undefined) return { before: group.getMember(memberId), replaced: undefined };
  if (known.subscription.classic === undefined && !hasLeft(known)) {
    return refuse(
      "unreleased-instance",
      `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${known.memberId} member.`,
    );
  }
  return { before: undefined, replaced: known };
}

/**
 * Checks the member epoch of a heartbeat. The previous epoch is accepted too, if the member owns only partitions that are still assigned to
 * it. Such a member has missed the response with the new epoch.
 */
function findEpochError({ progress }: ConsumerMember, { memberEpoch, owned }: ConsumerHeartbeat): Refusal | undefined {
  if (memberEpoch === progress.epoch) return undefined;
  const isGreater = memberEpoch > progress.epoch;
  if (!isGreater && memberEpoch === progress.previousEpoch && owned !== undefined && isWithin(owned, progress.assigned)) return undefined;
  return refuseEpoch("consumer", memberEpoch, progress.epoch);
}

// --- the member's subscription ---

function mergeSubscription(base: MemberSubscription | undefined, request: ConsumerHeartbeat): MemberSubscription {
  return {
    clientId: request.clientId,
    clientHost: request.clientHost,
    instanceId: request.instanceId ?? base?.instanceId,
    rackId: request.rackId ?? base?.rackId,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs ?? base?.rebalanceTimeoutMs ?? -1,
    topics: request.topics === undefined ? (base?.topics ?? []) : sortedUnique(request.topics),
    pattern: request.pattern ?? base?.pattern ?? "",
    serverAssignor: request.serverAssignor ?? base?.serverAssignor,
    classic: undefined,
  };
}

function isSameSubscription(a: MemberSubscription, b: MemberSubscription): boolean {
  return (
    a.instanceId === b.instanceId &&
    a.rackId === b.rackId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
    a.pattern === b.pattern &&
    a.serverAssignor === b.serverAssignor &&
    isSameList(a.topics, b.topics) &&
    isSameClassic(a.classic, b.classic)
  );
}

function isSameClassic(a: MemberSubscription["classic"], b: MemberSubscription["classic"]): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (a.sessionTimeoutMs !== b.sessionTimeoutMs || a.protocols.length !== b.protocols.length) return false;
  return a.protocols.every(({ name, metadata }, index) => {
    const other = b.protocols[index];
    return other !== undefined && other.name === name && Buffer.compare(other.metadata, metadata) === 0;
  });
}

// --- the group ---

/**
 * Creates or updates a member, raises the group epoch and computes a new target assignment if needed, and moves the member one step towards
 * its target. `answer` has the member's new current assignment.
 */
export function planMember(group: ConsumerGroup, update: MemberUpdate, context: PlanContext): Plan<UpdatedMember> | Refusal {
  const { memberId, before, replaced, subscription, downgrades = false } = update;
  const base = before ?? replaced;
  const changes: GroupChange[] = [];
  const progress = replaced === undefined ? (before?.progress ?? NO_PROGRESS) : takePlace(group, replaced, memberId, changes);
  if (base === undefined || !isSameSubscription(base.subscription, subscription)) {
    changes.push({ kind: "member", memberId, value: subscription });
  }
  const patternCounts = changedCounts(group.patternCounts(), patternsOf(base?.subscription), patternsOf(subscription));
  const patterns = updatePatterns(group, patternCounts, context);
  if (isRefusal(patterns)) return patterns;
  changes.push(...patterns.changes);
  const hasTopicsChanged = !isSameList(base?.subscription.topics ?? [], subscription.topics);
  const hasPatternChanged = (base?.subscription.pattern ?? "") !== subscription.pattern;
  const hasSubscriptionChanged = hasTopicsChanged || hasPatternChanged;
  const countsBefore = group.assignorCounts();
  const assignor = preferredAssignor(countsBefore) ?? context.defaultAssignor;
  const assignorCounts = changedCounts(countsBefore, assignorsOf(base?.subscription), assignorsOf(subscription));
  const nextAssignor = preferredAssignor(assignorCounts, (name) => !countsBefore.has(name)) ?? context.defaultAssignor;
  const isPatternKnown = subscription.pattern === "" || group.patterns().has(subscription.pattern);
  const isBumped = hasTopicsChanged || (hasPatternChanged && isPatternKnown) || assignor !== nextAssignor;
  // The group epoch rises by 1 if the member's subscription or the preferred assignor has changed. It rises by another 1 if the set of
  // topics that a regex subscription matches has changed. That mirrors Kafka, which resolves regexes in a separate step after the
  // heartbeat.
  const bumps = Number(isBumped) + Number(patterns.haveTopicsChanged);
  let { epoch } = group;
  if (!downgrades && (bumps > 0 || group.isMetadataStale)) {
    const topicCounts = changedCounts(group.topicCounts(), base?.subscription.topics ?? [], subscription.topics);
    const metadataHash = hashOf(topicCounts.keys(), patterns.resolved, context);
    if (bumps > 0 || metadataHash !== group.metadataHash) {
      epoch += Math.max(bumps, 1);
      changes.push({ kind: "group-epoch", value: { epoch, metadataHash } });
    }
  }
  const target = downgrades
    ? { epoch: group.targetEpoch, assignment: group.getTarget(base?.memberId ?? memberId) }
    : planTarget(group, update, epoch, nextAssignor, patterns.resolved, context, changes);
  const isFree = (topicId: string, partition: number): boolean => {
    const owner = group.getOwner(topicId, partition);
    return owner === undefined || owner === memberId || owner === replaced?.memberId;
  };
  const isSubscribed = subscribedTo(subscription, patterns.resolved, context, group.viewers.get(memberId));
  const next =
    downgrades && hasSubscriptionChanged
      ? progress
      : reconcile({ memberId, subscription, progress }, { ...target, isFree, isSubscribed, hasSubscriptionChanged, owned: update.owned });
  if (next !== progress || base === undefined) changes.push({ kind: "progress", memberId, value: next });
  return { changes, answer: { progress: next, hasSubscriptionChanged } };
}

function patternsOf(subscription: MemberSubscription | undefined): readonly string[] {
  return subscription === undefined || subscription.pattern === "" ? [] : [subscription.pattern];
}

function assignorsOf(subscription: MemberSubscription | undefined): readonly string[] {
  return subscription?.serverAssignor === undefined ? [] : [subscription.serverAssignor];
}

function hashOf(names: Iterable<string>, patterns: ReadonlyMap<string, ResolvedPattern>, context: PlanContext): bigint {
  const all = new Set(names);
  for (const { topics } of patterns.values()) for (const topic of topics) all.add(topic);
  const topics: HashedTopic[] = [];
  for (const name of all) {
    const topic = context.getTopic(name);
    if (topic !== undefined) topics.push(topic);
  }
  return hashTopics(topics);
}

/**
 * Returns a function that tells whether the member subscribes to a topic id. It builds the set of topic names lazily, because a pattern may
 * match thousands of topics and most heartbeats do not need the set.
 */
function subscribedTo(
  { topics, pattern }: MemberSubscription,
  patterns: ReadonlyMap<string, ResolvedPattern>,
  context: PlanContext,
  viewer: Viewer | undefined,
): (topicId: string) => boolean {
  let names: ReadonlySet<string> | undefined;
  return (topicId) => {
    const name = context.getTopicById(topicId)?.name;
    names ??= new Set([...topics, ...listVisible(patterns, pattern, viewer)]);
    return name !== undefined && names.has(name);
  };
}

function listVisible(patterns: ReadonlyMap<string, ResolvedPattern>, pattern: string, viewer: Viewer | undefined): readonly string[] {
  const topics = patterns.get(pattern)?.topics ?? [];
  return viewer === undefined ? topics : topics.filter((topic) => viewer.mayMatch(pattern, topic));
}

// --- the target ---

function planTarget(
  group: ConsumerGroup,
  update: MemberUpdate,
  epoch: number,
  assignorName: string,
  patterns: ReadonlyMap<string, ResolvedPattern>,
  context: PlanContext,
  changes: GroupChange[],
): { readonly epoch: number; readonly assignment: Assignment } {
  const { memberId, replaced } = update;
  const beforeId = replaced?.memberId ?? memberId;
  if (epoch <= group.targetEpoch || !isTargetDue(group, context))
    return { epoch: group.targetEpoch, assignment: group.getTarget(beforeId) };
  const ids = new SubscribedIds(patterns, context, group.viewers);
  const others = [...group.members()].filter((each) => each.memberId !== beforeId && each.memberId !== memberId);
  const members = others.map((each) => ids.describe(each.memberId, each.subscription, group.getTarget(each.memberId)));
  members.push(ids.describe(memberId, update.subscription, group.getTarget(beforeId)));
  const zones = group.zones.find([...others, update], context.findOwnerZone, update);
  const assignments = getAssignor(assignorName)(members, ids.counts, zones);
  for (const [id, assignment] of assignments) {
    const isKnown = id === memberId && replaced !== undefined ? true : group.targets().has(id);
    const known = group.getTarget(id === memberId ? beforeId : id);
    if (!isKnown || !isSameAssignment(known, assignment)) changes.push({ kind: "target", memberId: id, value: assignment });
  }
  changes.push({ kind: "target-epoch", value: { epoch, timestampMs: context.nowMs } });
  return { epoch, assignment: assignments.get(memberId) ?? NO_ASSIGNMENT };
}

/** Computes the target assignment that each member would get if the assignor ran now with `zones`. It does not change the group. */
export function proposeTargets(group: ConsumerGroup, zones: Zones, context: PlanContext): Map<string, Assignment> {
  const ids = new SubscribedIds(group.patterns(), context, group.viewers);
  const members = Array.from(group.members(), (each) => ids.describe(each.memberId, each.subscription, group.getTarget(each.memberId)));
  return getAssignor(preferredAssignor(group.assignorCounts()) ?? context.defaultAssignor)(members, ids.counts, zones);
}

function getAssignor(name: string): Assignor {
  const assignor = ASSIGNORS.get(name);
  assert(assignor !== undefined, "the preferred assignor is none of ours");
  return assignor;
}

/** Resolves subscriptions to topic ids. Members with the same subscription share one set. */
class SubscribedIds {
  readonly counts = new Map<string, number>();
  readonly #patterns: ReadonlyMap<string, ResolvedPattern>;
  readonly #context: PlanContext;
  readonly #viewers: ReadonlyMap<string, Viewer>;
  readonly #sets = new Map<string, ReadonlySet<string>>();

  constructor(patterns: ReadonlyMap<string, ResolvedPattern>, context: PlanContext, viewers: ReadonlyMap<string, Viewer>) {
    this.#patterns = patterns;
    this.#context = context;
    this.#viewers = viewers;
  }

  describe(memberId: string, subscription: MemberSubscription, before: Assignment): AssignorMember {
    const { topics, pattern, instanceId } = subscription;
    const viewer = this.#viewers.get(memberId);
    // The member has a regex subscription, but the topics that it is authorized to see are unknown until its next heartbeat. Until then, it
    // counts as subscribed to the topics that it lists by name, plus the topics of its previous target assignment.
    if (pattern !== "" && viewer === undefined && this.#viewers.size > 0)
      return { memberId, instanceId, topicIds: this.#resolve([...topics, ...this.#listNames(before)]), before };
    const key = JSON.stringify(pattern === "" ? topics : [pattern, viewer?.key, topics]);
    const topicIds = this.#sets.getOrInsertComputed(key, () => this.#resolve([...topics, ...listVisible(this.#patterns, pattern, viewer)]));
    return { memberId, instanceId, topicIds, before };
  }

  #listNames(assignment: Assignment): string[] {
    return [...assignment.keys()].flatMap((topicId) => this.#context.getTopicById(topicId)?.name ?? []);
  }

  #resolve(names: readonly string[]): ReadonlySet<string> {
    const topicIds = new Set<string>();
    for (const name of names) {
      const topic = this.#context.getTopic(name);
      if (topic === undefined) continue;
      topicIds.add(topic.topicId);
      this.counts.set(topic.topicId, topic.partitionCount);
    }
    return topicIds;
  }
}

// --- leaving ---

/**
 * Returns the record for a static member that leaves temporarily. The member keeps its partitions until its session expires. Their
 * assignment epochs become 0, so that the member that replaces it may commit their offsets in any member epoch.
 */
export function planStaticLeave({ memberId, progress }: ConsumerMember): GroupChange[] {
  const assigned = new Map(
    Array.from(progress.assigned, ([topicId, of]) => [topicId, new Map(Array.from(of.keys(), (partition) => [partition, 0]))] as const),
  );
  return [{ kind: "progress", memberId, value: { ...progress, epoch: LEFT_STATIC_EPOCH, assigned, pendingRevocation: NO_PARTITIONS } }];
}

/**
 * Returns the records that remove members from the group and raise the group epoch. The next heartbeat of a remaining member computes the
 * new target assignment.
 */
export function planRemoval(group: ConsumerGroup, members: readonly ConsumerMember[], context: PlanContext): GroupChange[] {
  const changes: GroupChange[] = members.flatMap(({ memberId }) => memberTombstones<ConsumerWords>(memberId));
  const topicCounts = new Map(group.topicCounts());
  const patternCounts = new Map(group.patternCounts());
  for (const { subscription } of members) {
    for (const topic of subscription.topics) count(topicCounts, topic, -1);
    for (const pattern of patternsOf(subscription)) count(patternCounts, pattern, -1);
  }
  const resolved = new Map(group.patterns());
  for (const pattern of group.patterns().keys()) {
    if (patternCounts.has(pattern)) continue;
    resolved.delete(pattern);
    changes.push({ kind: "pattern", pattern, value: undefined });
  }
  const metadataHash = hashOf(topicCounts.keys(), resolved, context);
  const epoch = group.epoch + 1;
  changes.push({ kind: "group-epoch", value: { epoch, metadataHash } });
  // The group becomes empty, so no heartbeat will compute a target assignment. The target epoch is therefore raised here.
  if (members.length === group.size) changes.push({ kind: "target-epoch", value: { epoch, timestampMs: 0 } });
  return changes;
}
