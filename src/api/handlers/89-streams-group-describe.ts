/**
 * StreamsGroupDescribe (key 89), versions 0-1 (KIP-1071).
 *
 * It describes streams groups with their topology, their members, and each member's current and target assignment. Version 1 adds the
 * assignor and, on request, the description of the topology (KIP-1331). A group of another type gets GROUP_ID_NOT_FOUND.
 */
import { isRefusal } from "../../group/members/member-types.ts";
import type { DescribedStreamsMember } from "../../group/streams/shard-streams-groups.ts";
import { type HeldTasks, splitTaskId, type TaskId, type Tasks, toTaskLists } from "../../group/streams/tasks.ts";
import { listNamedTopics, type TopicInfo, type Topology } from "../../group/streams/topology.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type Assignment,
  type DescribedGroup,
  type Member,
  newDescribedGroup,
  newStreamsGroupDescribeResponse,
  type StreamsGroupDescribeRequest,
  type StreamsGroupDescribeResponse,
  streamsGroupDescribeApi,
} from "../../protocol/messages/streams-group-describe.ts";
import { AclResource } from "../../security/authorizer.ts";
import { listAuthorized } from "../authorized-operations.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { describeError, findStreamsUnserved } from "../streams-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "groups" | "metadata">;

const DESCRIPTION_NOT_STORED = 1;
const DESCRIPTION_AVAILABLE = 3;

export class StreamsGroupDescribeHandler extends BaseHandler<Services, StreamsGroupDescribeRequest, Lazy<StreamsGroupDescribeResponse>> {
  readonly api = streamsGroupDescribeApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle(request: StreamsGroupDescribeRequest, context: RequestContext): Lazy<StreamsGroupDescribeResponse> {
    const groups = lazyList(request.groupIds, (groupId) => this.#describe(groupId, request, context), String);
    return { ...newStreamsGroupDescribeResponse(), groups };
  }

  async #describe(groupId: string, request: StreamsGroupDescribeRequest, context: RequestContext): Promise<Lazy<DescribedGroup>> {
    const services = this.services;
    const fail = (code: number, message?: string): DescribedGroup => newDescribedGroup({ groupId, ...describeError(code, message) });
    const unserved = findStreamsUnserved(services);
    if (unserved !== undefined) return newDescribedGroup({ groupId, ...unserved });
    const { group, topic } = PERMISSIONS[89];
    if (!isAllowed(services, context, group, groupId)) return fail(group.refusal);
    if (groupId === "") return fail(ErrorCodes.INVALID_GROUP_ID);
    const found = await services.groups.ask(groupId, (kinds) => kinds.streams.describe(groupId));
    if (isRefusal(found)) return fail(groupErrorCode(found.error), found.message);
    const { topology, description } = found;
    if (topology !== undefined && !listNamedTopics(topology).every((name) => isAllowed(services, context, topic, name)))
      return fail(topic.refusal, "The described group uses topics that the client is not authorized to describe.");
    const described = newDescribedGroup({
      groupId,
      groupState: found.state,
      groupEpoch: found.groupEpoch,
      assignmentEpoch: found.assignmentEpoch,
      topology: topology === undefined ? null : describeTopology(topology),
    });
    if (context.apiVersion >= 1) described.assignorName = "sticky";
    if (request.includeAuthorizedOperations) described.authorizedOperations = listAuthorized(services, context, AclResource.GROUP, groupId);
    if (request.includeTopologyDescription) {
      described.topologyDescription = description ?? null;
      described.topologyDescriptionStatus = description === undefined ? DESCRIPTION_NOT_STORED : DESCRIPTION_AVAILABLE;
    }
    return { ...described, members: lazyList(found.members, describeMember) };
  }
}

function describeTopology({ epoch, subtopologies }: Topology): DescribedGroup["topology"] {
  const sorted = (topics: readonly TopicInfo[]) => topics.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return {
    epoch,
    subtopologies: subtopologies
      .toSorted((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1))
      .map((part) => ({
        subtopologyId: part.subtopologyId,
        sourceTopics: part.sourceTopics.toSorted(),
        repartitionSinkTopics: part.repartitionSinkTopics.toSorted(),
        stateChangelogTopics: sorted(part.stateChangelogTopics),
        repartitionSourceTopics: sorted(part.repartitionSourceTopics),
      })),
  };
}

function describeMember({ memberId, subscription, progress, target, offsets, endOffsets }: DescribedStreamsMember): Member {
  return {
    memberId,
    memberEpoch: progress.epoch,
    instanceId: subscription.instanceId ?? null,
    rackId: subscription.rackId ?? null,
    clientId: subscription.clientId,
    clientHost: subscription.clientHost,
    topologyEpoch: subscription.topologyEpoch,
    processId: subscription.processId,
    userEndpoint: subscription.endpoint ?? null,
    clientTags: [...subscription.clientTags],
    taskOffsets: describeOffsets(offsets),
    taskEndOffsets: describeOffsets(endOffsets),
    assignment: describeTasks(progress.assigned),
    targetAssignment: describeTasks(target),
    isClassic: false,
  };
}

function describeTasks({ active, standby }: Tasks | HeldTasks): Assignment {
  return { activeTasks: toTaskLists(active.keys()), standbyTasks: toTaskLists(standby), warmupTasks: [] };
}

function describeOffsets(offsets: ReadonlyMap<TaskId, bigint>): Member["taskOffsets"] {
  return Array.from(offsets, ([task, offset]) => ({ ...splitTaskId(task), offset }));
}
