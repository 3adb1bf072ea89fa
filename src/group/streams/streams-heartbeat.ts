/**
 * Turns a StreamsGroupHeartbeat into records to write and a response. It changes nothing itself.
 *
 * The records create or update the member. The group's epoch is incremented if members, topics or settings have changed. A new target
 * assignment is computed, unless a delay applies. Then the member's assignment moves one step towards that target.
 */
import { findFull, isTargetDue, memberTombstones, takePlace } from "../members/member-plans.ts";
import { isRefusal, LEFT_STATIC_EPOCH, type Plan, type Refusal, refuse } from "../members/member-types.ts";
import type { FindOwnerZone, Zones } from "../zones/group-zones.ts";
import { type ConfiguredTopology, configureTopology, type GetTopic } from "./configured-topology.ts";
import { listEndpoints } from "./endpoints.ts";
import { findMember, findSizeError, findTaskError, findTopology } from "./heartbeat-checks.ts";
import { type AssignedMember, assignSticky } from "./sticky-assignor.ts";
import { NOT_VALIDATED, type StreamsGroup } from "./streams-group.ts";
import {
  type KeyValue,
  type Status,
  StatusCode,
  type StreamsAnswer,
  type StreamsChange,
  type StreamsEpoch,
  type StreamsHeartbeat,
  type StreamsMember,
  type StreamsSubscription,
  type StreamsWords,
  type TaskOffset,
  type TaskOffsets,
} from "./streams-group-types.ts";
import { type Goal, reconcile, withoutNeighboursTasks } from "./streams-member.ts";
import { fromTaskLists, isSameTasks, NO_TASKS, NONE_HELD, type Tasks, toTaskId } from "./tasks.ts";
import { listInputs, type Subtopology, type Topology } from "./topology.ts";

export interface StreamsContext {
  /** The current wall-clock time. */
  readonly nowMs: number;
  readonly maxSize: number;
  readonly assignmentIntervalMs: number;
  /** True if the initial rebalance delay is running, or begins with this heartbeat. */
  readonly isDelayed: boolean;
  readonly standbyReplicas: number;
  /** The client tags of `streams.rack.aware.assignment.tags`. A member that lacks one gets the status MISSING_CLIENT_TAGS. */
  readonly rackTags: readonly string[];
  readonly getTopic: GetTopic;
  readonly findOwnerZone: FindOwnerZone;
}

export interface StreamsPlan extends Plan<StreamsWords, StreamsAnswer> {
  /** The changelog offsets that the member has reported for its tasks. The group keeps them only in memory. */
  readonly taskOffsets: TaskOffsets;
}

/** The inputs of one StreamsGroupHeartbeat, and the records and statuses that are collected while it is processed. */
interface Beat {
  readonly group: StreamsGroup;
  readonly request: StreamsHeartbeat;
  readonly context: StreamsContext;
  readonly topology: Topology;
  readonly configured: ConfiguredTopology;
  /** The member's state before this heartbeat. A returning static member may have had another member id then. */
  readonly before: StreamsMember;
  readonly subscription: StreamsSubscription;
  readonly taskOffsets: TaskOffsets;
  readonly changes: StreamsChange[];
  readonly statuses: Status[];
}

export function planHeartbeat(group: StreamsGroup, request: StreamsHeartbeat, context: StreamsContext): StreamsPlan | Refusal {
  const { memberId, memberEpoch, instanceId } = request;
  const full = memberEpoch === 0 ? findFull(group, memberId, instanceId, context.maxSize) : undefined;
  if (full !== undefined) return full;
  const sizeError = findSizeError(request);
  if (sizeError !== undefined) return refuse("invalid-request", sizeError);
  const owned = request.owned && { active: fromTaskLists(request.owned.active), standby: fromTaskLists(request.owned.standby) };
  const before = findMember(group, request, owned);
  if (isRefusal(before)) return before;
  const topology = findTopology(group, request.topology);
  if (isRefusal(topology)) return topology;
  const configured = group.getConfigured(context.getTopic) ?? configureTopology(topology, context.getTopic);
  const taskError = findTaskError(request, configured);
  if (taskError !== undefined) return refuse("invalid-request", taskError);

  const subscription = updateSubscription(before.subscription, request);
  const taskOffsets = updateOffsets(group.getTaskOffsets(before.memberId), request);
  const changes: StreamsChange[] = [];
  const beat: Beat = { group, request, context, topology, configured, before, subscription, taskOffsets, changes, statuses: [] };
  const returns = before.progress.epoch === LEFT_STATIC_EPOCH;
  const stored = returns ? takePlace(group, before, memberId, changes) : before.progress;
  if (!Bun.deepEquals(subscription, before.subscription)) changes.push({ kind: "member", memberId, value: subscription });
  if (group.topology === undefined) changes.push({ kind: "topology", value: topology });
  if (subscription.topologyEpoch < topology.epoch) {
    const statusDetail = `The member's topology epoch ${subscription.topologyEpoch} is behind the group's topology epoch ${topology.epoch}.`;
    beat.statuses.push({ statusCode: StatusCode.STALE_TOPOLOGY, statusDetail });
  }
  const goal = planGoal(beat, planEpoch(beat));
  const others = group.viewOthers([memberId, before.memberId], subscription.processId);
  const progress = reconcile(memberEpoch === 0 ? withoutNeighboursTasks(stored, others) : stored, goal, owned, others);
  if (progress !== stored) changes.push({ kind: "progress", memberId, value: progress });
  return { changes, answer: answerMember(beat, { memberId, subscription, progress }, owned), taskOffsets };
}

function updateSubscription(before: StreamsSubscription, request: StreamsHeartbeat): StreamsSubscription {
  return {
    instanceId: request.instanceId ?? before.instanceId,
    rackId: request.rackId ?? before.rackId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs ?? before.rebalanceTimeoutMs,
    topologyEpoch: request.topology?.epoch ?? before.topologyEpoch,
    processId: request.processId ?? before.processId,
    endpoint: request.memberEpoch === 0 ? request.endpoint : (request.endpoint ?? before.endpoint),
    clientTags: request.clientTags?.toSorted((a, b) => (a.key < b.key ? -1 : 1)) ?? before.clientTags,
  };
}

function updateOffsets(before: TaskOffsets, { taskOffsets, taskEndOffsets }: StreamsHeartbeat): TaskOffsets {
  const toMap = (offsets: readonly TaskOffset[] | undefined) =>
    offsets && new Map(offsets.map(({ subtopologyId, partition, offset }) => [toTaskId(subtopologyId, partition), offset]));
  return { offsets: toMap(taskOffsets) ?? before.offsets, endOffsets: toMap(taskEndOffsets) ?? before.endOffsets };
}

/**
 * Builds the value of the group's epoch record for the current topics and settings, without raising the epoch. If it differs from the
 * stored value, the group must rebalance.
 */
function describeEpoch(group: StreamsGroup, topology: Topology, configured: ConfiguredTopology, context: StreamsContext): StreamsEpoch {
  const assignmentConfigs: KeyValue[] = [{ key: "num.standby.replicas", value: String(context.standbyReplicas) }];
  if (context.rackTags.length > 0) assignmentConfigs.push({ key: "rack.aware.assignment.tags", value: context.rackTags.join(",") });
  const validatedTopologyEpoch = configured.problem === undefined ? topology.epoch : NOT_VALIDATED;
  return { epoch: group.epoch, metadataHash: configured.metadataHash, validatedTopologyEpoch, assignmentConfigs };
}

/** Returns the group's epoch after this heartbeat. */
function planEpoch({ group, request, context, topology, configured, before, subscription, changes }: Beat): number {
  // When a static member returns with another address or client id, that alone causes no rebalance.
  const essentials = (all: StreamsSubscription) =>
    request.instanceId === undefined ? all : [all.topologyEpoch, all.rackId, all.clientTags, all.processId];
  // A returning static member may take the member id of another member. That member's tasks then need a new owner, so the group rebalances.
  const displaces = before.memberId !== request.memberId && group.getMember(request.memberId) !== undefined;
  const record = describeEpoch(group, topology, configured, context);
  const isSameMember = !displaces && Bun.deepEquals(essentials(subscription), essentials(before.subscription));
  if (isSameMember && Bun.deepEquals(record, group.epochRecord)) return group.epoch;
  changes.push({ kind: "group-epoch", value: { ...record, epoch: group.epoch + 1 } });
  return group.epoch + 1;
}

function planGoal(beat: Beat, groupEpoch: number): Goal {
  const { group, request, context, before, subscription, taskOffsets } = beat;
  const present = { epoch: group.targetEpoch, target: group.getTarget(before.memberId) };
  const delay = (cause: string): Goal => {
    beat.statuses.push({ statusCode: StatusCode.ASSIGNMENT_DELAYED, statusDetail: `Assignment delayed due to the configured ${cause}.` });
    return present;
  };
  if (context.isDelayed) return delay("initial rebalance delay");
  if (group.targetEpoch >= groupEpoch) return present;
  if (!isTargetDue(group, context)) return delay("assignment interval");
  const { memberId } = request;
  const self = { memberId, processId: subscription.processId, previous: present.target, offsets: taskOffsets.offsets };
  const others = listOthers(beat);
  const members = [...others.map((member) => toAssigned(group, member)), self];
  const zones = group.zones.find([...others, { memberId, subscription }], context.findOwnerZone, request);
  const targets = planTargets(members, assignTasks(members, beat.configured, zones, context), groupEpoch, context, beat.changes);
  return { epoch: groupEpoch, target: targets.get(memberId) ?? NO_TASKS };
}

function listOthers({ group, request, before }: Beat): StreamsMember[] {
  return [...group.members()].filter(({ memberId }) => memberId !== request.memberId && memberId !== before.memberId);
}

function toAssigned(group: StreamsGroup, { memberId, subscription }: StreamsMember): AssignedMember {
  const { offsets } = group.getTaskOffsets(memberId);
  return { memberId, processId: subscription.processId, previous: group.getTarget(memberId), offsets };
}

/**
 * Runs the sticky assignor, and returns each member's target tasks. A topology that is not ready has no subtopologies, so all members then
 * get no tasks.
 */
function assignTasks(
  members: readonly AssignedMember[],
  { subtopologies }: ConfiguredTopology,
  zones: Zones | undefined,
  context: StreamsContext,
): ReadonlyMap<string, Tasks> {
  const parts = subtopologies.map((part) => ({
    ...part,
    isStateful: part.stateChangelogTopics.length > 0,
    inputIds: listInputIds(part, context.getTopic),
  }));
  return assignSticky(members, parts, context.standbyReplicas, zones);
}

export function listInputIds(part: Subtopology, getTopic: GetTopic): string[] {
  return listInputs(part).flatMap((name) => getTopic(name)?.topicId ?? []);
}

/** Computes the target assignment that each member would get if the assignor ran now with `zones`. It does not change the group. */
export function proposeTargets(group: StreamsGroup, zones: Zones, context: StreamsContext): ReadonlyMap<string, Tasks> {
  const configured = group.getConfigured(context.getTopic);
  const members = Array.from(group.members(), (member) => toAssigned(group, member));
  return configured === undefined ? new Map() : assignTasks(members, configured, zones, context);
}

function planTargets(
  members: readonly AssignedMember[],
  targets: ReadonlyMap<string, Tasks>,
  epoch: number,
  context: StreamsContext,
  changes: StreamsChange[],
): ReadonlyMap<string, Tasks> {
  for (const { memberId, previous } of members) {
    const value = targets.get(memberId) ?? NO_TASKS;
    if (!isSameTasks(value, previous)) changes.push({ kind: "target", memberId, value });
  }
  changes.push({ kind: "target-epoch", value: { epoch, timestampMs: context.nowMs } });
  return targets;
}

function answerMember(beat: Beat, member: StreamsMember, owned: Tasks | undefined): StreamsAnswer {
  const { group, request, context, configured, before, statuses } = beat;
  if (configured.problem !== undefined) statuses.push(configured.problem);
  const shutdownBy = group.shutdownBy ?? (request.asksForShutdown ? request.memberId : undefined);
  if (shutdownBy !== undefined) {
    const statusDetail = `Streams group member ${shutdownBy} encountered a fatal error and requested a shutdown for the entire application.`;
    statuses.push({ statusCode: StatusCode.SHUTDOWN_APPLICATION, statusDetail });
  }
  const lacking = context.rackTags.filter((tag) => !member.subscription.clientTags.some(({ key }) => key === tag));
  if (request.isNewClient && lacking.length > 0) {
    const advice = "Configure them via 'client.tag.<tagKey>' in your Streams config.";
    const statusDetail = `Missing required client tags for rack-aware standby assignment: [${lacking.join(", ")}]. ${advice}`;
    statuses.push({ statusCode: StatusCode.MISSING_CLIENT_TAGS, statusDetail });
  }
  const { endpoint } = member.subscription;
  const hasOtherTasks = !isSameTasks(member.progress.assigned, before.progress.assigned);
  const changesEndpoints = !Bun.deepEquals(endpoint, before.subscription.endpoint) || (hasOtherTasks && endpoint !== undefined);
  const needsEndpoints = changesEndpoints || request.endpointsEpoch !== group.endpointsEpoch;
  // The assignment is sent again if the response that carried it may have been lost. The member then has an older epoch, or reports other
  // tasks than it was assigned.
  const isUnaware = request.memberEpoch !== before.progress.epoch || (owned !== undefined && !isSameTasks(owned, member.progress.assigned));
  return {
    memberEpoch: member.progress.epoch,
    statuses,
    assigned: request.memberEpoch === 0 || hasOtherTasks || isUnaware ? member.progress.assigned : undefined,
    // The list of endpoints for interactive queries has its own epoch. It is incremented if this heartbeat changes the list. As in Kafka,
    // the heartbeat that creates the group is answered with epoch 0.
    endpointsEpoch: group.endpointsEpoch + Number(changesEndpoints && group.topology !== undefined),
    endpoints: needsEndpoints ? listEndpoints([...listOthers(beat), member], beat.topology, context.getTopic) : undefined,
    missingTopics: configured.missingTopics,
    topology: beat.topology,
  };
}

/**
 * Returns the records of the first target assignment, when the group's initial rebalance delay has ended. The result is empty if no target
 * is needed. It is also empty if topics or settings have changed, because the next heartbeat must then raise the group epoch first.
 */
export function planDelayedTargets(group: StreamsGroup, context: StreamsContext): StreamsChange[] {
  const changes: StreamsChange[] = [];
  const configured = group.getConfigured(context.getTopic);
  if (group.topology === undefined || configured === undefined || group.targetEpoch >= group.epoch) return changes;
  if (!Bun.deepEquals(describeEpoch(group, group.topology, configured, context), group.epochRecord)) return changes;
  const members = Array.from(group.members(), (member) => toAssigned(group, member));
  const zones = group.zones.find(group.members(), context.findOwnerZone);
  planTargets(members, assignTasks(members, configured, zones, context), group.epoch, context, changes);
  return changes;
}

export function planRemoval(group: StreamsGroup, members: readonly StreamsMember[]): StreamsChange[] {
  const epoch = group.epoch + 1;
  const changes: StreamsChange[] = members.flatMap(({ memberId }) => memberTombstones<StreamsWords>(memberId));
  changes.push({ kind: "group-epoch", value: { ...group.epochRecord, epoch } });
  if (members.length === group.size) changes.push({ kind: "target-epoch", value: { epoch, timestampMs: 0 } });
  return changes;
}

/**
 * Returns the record for a static member that leaves temporarily. The member keeps its tasks for one session timeout. The tasks' assignment
 * epochs are reset to 0, so that the returning instance may commit their offsets with any member epoch.
 */
export function planStaticLeave({ memberId, progress }: StreamsMember): StreamsChange[] {
  const assigned = { ...progress.assigned, active: new Map(Array.from(progress.assigned.active.keys(), (task) => [task, 0])) };
  return [{ kind: "progress", memberId, value: { ...progress, epoch: LEFT_STATIC_EPOCH, assigned, pendingRevocation: NONE_HELD } }];
}
