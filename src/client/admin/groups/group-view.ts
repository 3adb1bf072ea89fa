/**
 * A common view of groups of all types, for `weir group` and the console. Each type has its own Kafka API to describe it, which does not
 * find groups of other types.
 */

import { DecodeError } from "../../../protocol/codec-error.ts";
import { readAssignment, readSubscribedTopics } from "../../../protocol/consumer-protocol.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import {
  type Assignment,
  type DescribedGroup as ConsumerGroup,
  consumerGroupDescribeApi,
  newConsumerGroupDescribeRequest,
} from "../../../protocol/messages/consumer-group-describe.ts";
import { type DescribedGroup, describeGroupsApi, newDescribeGroupsRequest } from "../../../protocol/messages/describe-groups.ts";
import { type DescribedGroup as ShareGroup, shareGroupDescribeApi } from "../../../protocol/messages/share-group-describe.ts";
import {
  newStreamsGroupDescribeRequest,
  type DescribedGroup as StreamsGroup,
  streamsGroupDescribeApi,
  type TaskIds,
} from "../../../protocol/messages/streams-group-describe.ts";
import type { ClientConnection } from "../../client-connection.ts";
import { expectSuccess, kafkaTrouble } from "../../client-troubles.ts";
import type { KafkaClient } from "../../kafka-client.ts";

export type GroupType = "classic" | "consumer" | "share" | "streams";

export interface AssignedPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface MemberView {
  readonly member: string;
  readonly instance: string | null;
  readonly client: string;
  readonly host: string;
  /** The member epoch. Null in a classic group, whose protocol has none. */
  readonly epoch: number | null;
  readonly protocol: GroupType;
  /**
   * The topics that the member has subscribed to by name. It is null in a streams group, and in a classic group that is rebalancing or does
   * not use the consumer protocol.
   */
  readonly subscribed: readonly string[] | null;
  /**
   * The regular expression that the member has subscribed to, or null. It is always null for a classic member, which resolves its pattern
   * itself and sends only topic names.
   */
  readonly pattern: string | null;
  readonly assigned: readonly AssignedPartition[];
  /** The member's target assignment. Null in a classic group and in a share group. */
  readonly target: readonly AssignedPartition[] | null;
  /**
   * The process id of a Kafka Streams member. It and the task lists are set only in a streams group. There, `assigned` and `target` are the
   * input partitions of the member's active tasks.
   */
  readonly process?: string;
  readonly activeTasks?: readonly Task[];
  readonly standbyTasks?: readonly Task[];
  readonly targetTasks?: readonly Task[];
}

export interface Task {
  readonly subtopology: string;
  readonly partition: number;
}

export interface GroupView {
  readonly group: string;
  readonly state: string;
  readonly type: GroupType;
  readonly assignor: string;
  /** The group epoch. Null for a classic group, because DescribeGroups does not report its generation. */
  readonly epoch: number | null;
  readonly targetEpoch: number | null;
  readonly members: readonly MemberView[];
  /** A streams group's source topics, without repartition topics. */
  readonly inputTopics?: readonly string[];
}

/**
 * A function that decodes one group of a describe response. It returns undefined if no group of the requested type has that id. It throws
 * an operational error (`Trouble`) if the group has an error code, and a DecodeError if it is malformed.
 */
export type Described = () => GroupView | undefined;

/** Each function describes many groups of one type in one request. The results are in the order of the ids. */
export const DESCRIBERS: Record<GroupType, (coordinator: ClientConnection, groupIds: string[]) => Promise<readonly Described[]>> = {
  async consumer(coordinator, groupIds) {
    if (!coordinator.serves(consumerGroupDescribeApi)) return [];
    const { groups } = await coordinator.request(consumerGroupDescribeApi, newConsumerGroupDescribeRequest({ groupIds }));
    return groups.map((group) => () => (isFound(group) ? viewConsumer(group) : undefined));
  },
  async classic(coordinator, groupIds) {
    const { groups } = await coordinator.request(describeGroupsApi, newDescribeGroupsRequest({ groups: groupIds }));
    // Up to version 5, DescribeGroups reports a group that does not exist with the state Dead.
    return groups.map((group) => () => (isFound(group) && group.groupState !== "Dead" ? viewClassic(group) : undefined));
  },
  async share(coordinator, groupIds) {
    if (!coordinator.serves(shareGroupDescribeApi)) return [];
    const { groups } = await coordinator.request(shareGroupDescribeApi, { groupIds, includeAuthorizedOperations: false });
    return groups.map((group) => () => (isFound(group) ? viewShare(group) : undefined));
  },
  async streams(coordinator, groupIds) {
    if (!coordinator.serves(streamsGroupDescribeApi)) return [];
    const { groups } = await coordinator.request(streamsGroupDescribeApi, newStreamsGroupDescribeRequest({ groupIds }));
    return groups.map((group) => () => (isFound(group) ? viewStreams(group) : undefined));
  },
};

/**
 * Describes a group of any type, by trying the describe API of each type in turn. Throws the error "group-id-not-found" if there is no such
 * group. It also throws for any other error code of the coordinator.
 */
export async function readGroup(client: KafkaClient, groupId: string): Promise<GroupView> {
  const coordinator = await client.coordinator(groupId);
  // For the empty group id, only DescribeGroups is sent. Only a classic group can have that id, and the describe APIs of the other types
  // reject it.
  for (const describe of groupId === "" ? [DESCRIBERS.classic] : Object.values(DESCRIBERS)) {
    const group = (await describe(coordinator, [groupId]))[0]?.();
    if (group !== undefined) return group;
  }
  throw kafkaTrouble(ErrorCodes.GROUP_ID_NOT_FOUND, `group ${groupId}`);
}

/**
 * Returns whether a describe response has found the group. UNSUPPORTED_VERSION means that this group type is turned off, and counts as not
 * found. Other errors are thrown.
 */
function isFound<Group extends Pick<DescribedGroup, "groupId" | "errorCode" | "errorMessage">>(group: Group | undefined): group is Group {
  if (group === undefined || group.errorCode === ErrorCodes.GROUP_ID_NOT_FOUND || group.errorCode === ErrorCodes.UNSUPPORTED_VERSION)
    return false;
  expectSuccess(group, `group ${group.groupId}`);
  return true;
}

/** Returns the fields that consumer, share and streams groups have in common. */
function viewHead(group: ConsumerGroup | ShareGroup | StreamsGroup, type: GroupView["type"]) {
  const { groupId, groupState, assignorName, groupEpoch, assignmentEpoch } = group;
  return { group: groupId, state: groupState, type, assignor: assignorName ?? "", epoch: groupEpoch, targetEpoch: assignmentEpoch };
}

function viewMember(member: (ConsumerGroup | ShareGroup | StreamsGroup)["members"][number], instance: string | null) {
  return { member: member.memberId, instance, client: member.clientId, host: member.clientHost, epoch: member.memberEpoch };
}

function viewConsumer(group: ConsumerGroup): GroupView {
  return {
    ...viewHead(group, "consumer"),
    members: group.members.map((member) => ({
      ...viewMember(member, member.instanceId),
      protocol: member.memberType === 0 ? "classic" : "consumer",
      subscribed: member.subscribedTopicNames,
      pattern: member.subscribedTopicRegex || null,
      assigned: flatten(member.assignment),
      target: flatten(member.targetAssignment),
    })),
  };
}

function viewShare(group: ShareGroup): GroupView {
  return {
    ...viewHead(group, "share"),
    members: group.members.map((member) => ({
      ...viewMember(member, null),
      protocol: "share",
      subscribed: member.subscribedTopicNames,
      pattern: null,
      assigned: flatten(member.assignment),
      target: null,
    })),
  };
}

function viewStreams(group: StreamsGroup): GroupView {
  const subtopologies = group.topology?.subtopologies ?? [];
  const sources = new Map(
    subtopologies.map((each) => [each.subtopologyId, [...each.sourceTopics, ...each.repartitionSourceTopics.map(({ name }) => name)]]),
  );
  const listTasks = (ids: readonly TaskIds[]): readonly Task[] =>
    ids.flatMap(({ subtopologyId, partitions }) => partitions.map((partition) => ({ subtopology: subtopologyId, partition })));
  const listInputs = (ids: readonly TaskIds[]): readonly AssignedPartition[] =>
    listTasks(ids).flatMap(({ subtopology, partition }) => (sources.get(subtopology) ?? []).map((topic) => ({ topic, partition })));
  return {
    ...viewHead(group, "streams"),
    inputTopics: [...new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics))].sort(),
    members: group.members.map((member) => ({
      ...viewMember(member, member.instanceId),
      protocol: "streams",
      subscribed: null,
      pattern: null,
      assigned: listInputs(member.assignment.activeTasks),
      target: listInputs(member.targetAssignment.activeTasks),
      process: member.processId,
      activeTasks: listTasks(member.assignment.activeTasks),
      standbyTasks: listTasks(member.assignment.standbyTasks),
      targetTasks: listTasks(member.targetAssignment.activeTasks),
    })),
  };
}

function viewClassic({ groupId, groupState, protocolType, protocolData, members }: DescribedGroup): GroupView {
  return {
    group: groupId,
    state: groupState,
    type: "classic",
    assignor: protocolData,
    epoch: null,
    targetEpoch: null,
    members: members.map((member) => ({
      member: member.memberId,
      instance: member.groupInstanceId,
      client: member.clientId,
      host: member.clientHost,
      epoch: null,
      protocol: "classic",
      subscribed: (protocolType === "consumer" && readSubscribedTopics(member.memberMetadata)) || null,
      pattern: null,
      assigned: protocolType === "consumer" ? parseAssignment(member.memberId, member.memberAssignment) : [],
      target: null,
    })),
  };
}

function flatten({ topicPartitions }: Assignment): readonly AssignedPartition[] {
  return topicPartitions.flatMap(({ topicName, partitions }) => partitions.map((partition) => ({ topic: topicName, partition })));
}

/** Parses a classic member's assignment, which is empty during a rebalance. Throws DecodeError if it is malformed. */
function parseAssignment(memberId: string, bytes: Uint8Array): readonly AssignedPartition[] {
  const assignment = readAssignment(bytes);
  if (assignment === undefined) throw new DecodeError(`the assignment of member ${memberId} is malformed`);
  return [...assignment.partitions].flatMap(([topic, partitions]) => partitions.map((partition) => ({ topic, partition })));
}

export const keyOf = ({ topic, partition }: AssignedPartition): string => `${topic}-${partition}`;

export function comparePartitions(left: AssignedPartition, right: AssignedPartition): number {
  return left.topic === right.topic ? left.partition - right.partition : left.topic < right.topic ? -1 : 1;
}

/** Formats partitions, for example as "orders:0-3,7 clicks:1". */
export function showPartitions(partitions: readonly AssignedPartition[]): string {
  const byTopic = Map.groupBy(partitions, ({ topic }) => topic);
  return [...byTopic]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([topic, of]) => `${topic}:${showRanges(of.map(({ partition }) => partition))}`)
    .join(" ");
}

function showRanges(numbers: readonly number[]): string {
  const ranges: { first: number; last: number }[] = [];
  for (const number of [...numbers].sort((a, b) => a - b)) {
    const range = ranges.at(-1);
    if (range !== undefined && range.last + 1 === number) range.last = number;
    else ranges.push({ first: number, last: number });
  }
  return ranges.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join(",");
}
