/**
 * StreamsGroupHeartbeat (key 88), versions 0-1 (KIP-1071).
 *
 * With this request a member joins with its topology (epoch 0), reports its tasks, and receives its assignment. It leaves with epoch -1, or
 * with -2 if it is a static member that will return. Missing internal topics are created with the member's permissions. The list of
 * statuses is always sent, because a client keeps the last one that it received.
 *
 * As in Kafka 4.4, source topic patterns, topology changes and warm-up tasks are not supported.
 */
import { getEffectiveGroupSetting } from "../../config/checks/setting-errors.ts";
import { findTopicNameError, isInternalTopicName } from "../../config/topics/topic-names.ts";
import { isRefusal, LEFT_STATIC_EPOCH } from "../../group/members/member-types.ts";
import { StatusCode, type StreamsAnswer, type StreamsHeartbeat } from "../../group/streams/streams-group-types.ts";
import { toTaskLists } from "../../group/streams/tasks.ts";
import { findTopologyError, listNamedTopics } from "../../group/streams/topology.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newStreamsGroupHeartbeatResponse,
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
  streamsGroupHeartbeatApi,
} from "../../protocol/messages/streams-group-heartbeat.ts";
import { clientHostOf, type ErrorFields, explainGroupError, groupErrorCode, identifyOwner, isBlank } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { describeError, findStreamsUnserved, keepsTopologyDescriptions, shorten } from "../streams-answers.ts";
import { StreamsTopics } from "../topics/streams-topics.ts";

type Services = Pick<
  ApiServices,
  | "clientState"
  | "authorizer"
  | "clock"
  | "config"
  | "groups"
  | "links"
  | "logger"
  | "metadata"
  | "quotas"
  | "tenantGuard"
  | "tenants"
  | "zoneTraffic"
>;

export class StreamsGroupHeartbeatHandler extends BaseHandler<Services, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse> {
  readonly api = streamsGroupHeartbeatApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;
  /**
   * Lets a heartbeat share WAL writes with the neighbouring requests on its connection. Heartbeats arrive between the consumer's offset
   * commits. Without this, those commits would have to wait until the heartbeat's write is durable.
   */
  readonly mayOverlap = true;
  readonly #topics = new StreamsTopics(this.services);

  async handle(request: StreamsGroupHeartbeatRequest, context: RequestContext): Promise<StreamsGroupHeartbeatResponse> {
    const services = this.services;
    const error = findStreamsUnserved(services) ?? this.#findRefusal(request, context) ?? findInvalid(request);
    if (error !== undefined) return newStreamsGroupHeartbeatResponse(error);
    const heartbeat = { ...toHeartbeat(request, context), zone: services.zoneTraffic.clientZones.find(context) };
    const answer = await services.groups.beat(
      "streams",
      heartbeat,
      (kinds) => {
        const durable = kinds.streams.heartbeat(heartbeat, keepsTopologyDescriptions(services));
        context.onApplied?.();
        return durable;
      },
      request.topology === null ? undefined : [...listNamedTopics(request.topology)],
      identifyOwner(services, context),
    );
    if (isRefusal(answer)) {
      const response = newStreamsGroupHeartbeatResponse(describeError(groupErrorCode(answer.error), answer.message));
      return explainGroupError(services, context, answer.error, response);
    }
    if (answer.topology !== undefined && services.tenantGuard.hasForeignTopic(context, answer.topology))
      return newStreamsGroupHeartbeatResponse(describeError(PERMISSIONS[88].topic.refusal));
    const { memberId, memberEpoch } = request;
    return memberEpoch < 0
      ? newStreamsGroupHeartbeatResponse({ memberId, memberEpoch, status: [] })
      : this.#respond(request, answer, context);
  }

  #findRefusal({ groupId, topology }: StreamsGroupHeartbeatRequest, context: RequestContext): ErrorFields | undefined {
    const { group, topic } = PERMISSIONS[88];
    if (!isAllowed(this.services, context, group, groupId)) return describeError(group.refusal);
    const names = topology === null ? [] : [...new Set(listNamedTopics(topology))];
    const internal = names.filter(isInternalTopicName).join(",");
    if (internal !== "") return invalidTopology(`Use of Kafka internal topics ${internal} in a Kafka Streams topology is prohibited.`);
    const misnamed = names.filter((name) => findTopicNameError(name) !== undefined);
    if (misnamed.length > 0) return invalidTopology(`Topic names ${misnamed.join(",")} are not valid topic names.`);
    return names.every((name) => isAllowed(this.services, context, topic, name)) ? undefined : describeError(topic.refusal);
  }

  #respond(
    { groupId, memberId }: StreamsGroupHeartbeatRequest,
    answer: StreamsAnswer,
    context: RequestContext,
  ): StreamsGroupHeartbeatResponse {
    const { config, metadata } = this.services;
    const own = metadata.image.getConfigs(ConfigResourceType.GROUP, groupId);
    const heartbeatIntervalMs = Number(getEffectiveGroupSetting(config, own, "streams.heartbeat.interval.ms"));
    const { assigned, missingTopics } = answer;
    const blocker = missingTopics.length === 0 ? undefined : this.#topics.create(missingTopics, context, 2 * heartbeatIntervalMs);
    return newStreamsGroupHeartbeatResponse({
      memberId,
      memberEpoch: answer.memberEpoch,
      heartbeatIntervalMs,
      taskOffsetIntervalMs: Number(getEffectiveGroupSetting(config, own, "streams.task.offset.interval.ms")),
      ...(context.apiVersion >= 1 && {
        acceptableRecoveryLag: BigInt(getEffectiveGroupSetting(config, own, "streams.acceptable.recovery.lag")),
      }),
      status: answer.statuses.map(({ statusCode, statusDetail }) => {
        const isExplained = statusCode === StatusCode.MISSING_INTERNAL_TOPICS && blocker !== undefined;
        return { statusCode, statusDetail: shorten(isExplained ? `${statusDetail}; ${blocker}` : statusDetail) };
      }),
      activeTasks: assigned === undefined ? null : toTaskLists(assigned.active.keys()),
      standbyTasks: assigned === undefined ? null : toTaskLists(assigned.standby),
      warmupTasks: assigned === undefined ? null : [],
      topologyDescriptionRequired: answer.needsDescription === true,
      endpointInformationEpoch: answer.endpointsEpoch,
      partitionsByUserEndpoint: answer.endpoints ?? null,
    });
  }
}

const invalidTopology = (message: string): ErrorFields => describeError(ErrorCodes.STREAMS_INVALID_TOPOLOGY, message);

function findInvalid(request: StreamsGroupHeartbeatRequest): ErrorFields | undefined {
  const message = findInvalidField(request);
  if (message !== undefined) return describeError(ErrorCodes.INVALID_REQUEST, message);
  const flaw = request.topology === null ? undefined : findTopologyError(request.topology);
  return flaw === undefined ? undefined : invalidTopology(flaw);
}

/** Validates the request with Kafka's messages and order of checks. */
function findInvalidField(request: StreamsGroupHeartbeatRequest): string | undefined {
  const { memberEpoch, topology } = request;
  if (topology?.subtopologies.some(({ sourceTopicRegex }) => sourceTopicRegex.length > 0) === true)
    return "Regular expressions for source topics are not supported yet.";
  if (isBlank(request.memberId)) return "MemberId can't be empty.";
  if (isBlank(request.groupId)) return "GroupId can't be empty.";
  if (request.instanceId !== null && isBlank(request.instanceId)) return "InstanceId can't be empty.";
  if (request.rackId !== null && isBlank(request.rackId)) return "RackId can't be empty.";
  const roles = Object.entries({ Active: request.activeTasks, Standby: request.standbyTasks, Warmup: request.warmupTasks });
  if (memberEpoch === 0) {
    if (request.rebalanceTimeoutMs === -1) return "RebalanceTimeoutMs must be provided in first request.";
    const [role] = roles.find(([, tasks]) => tasks?.length !== 0) ?? [];
    if (role !== undefined) return `${role}Tasks must be empty when (re-)joining.`;
    return topology === null ? "Topology must be non-null when (re-)joining." : undefined;
  }
  if (memberEpoch === LEFT_STATIC_EPOCH && request.instanceId === null) return "InstanceId can't be null.";
  if (memberEpoch < LEFT_STATIC_EPOCH) return `MemberEpoch is ${memberEpoch}, but must be greater than or equal to -2.`;
  if (new Set(roles.map(([, tasks]) => tasks === null)).size > 1) return "If one task-type is non-null, all must be non-null.";
  return topology === null ? undefined : "Topology can only be provided when (re-)joining.";
}

function toHeartbeat(request: StreamsGroupHeartbeatRequest, context: RequestContext): StreamsHeartbeat {
  const { activeTasks: active, standbyTasks: standby, warmupTasks: warmup } = request;
  return {
    groupId: request.groupId,
    memberId: request.memberId,
    memberEpoch: request.memberEpoch,
    instanceId: request.instanceId ?? undefined,
    rackId: request.rackId ?? undefined,
    clientId: context.clientId ?? "",
    clientHost: clientHostOf(context),
    rebalanceTimeoutMs: request.rebalanceTimeoutMs === -1 ? undefined : request.rebalanceTimeoutMs,
    topology: request.topology ?? undefined,
    owned: active === null || standby === null || warmup === null ? undefined : { active, standby, warmup },
    processId: request.processId ?? undefined,
    endpoint: request.userEndpoint ?? undefined,
    clientTags: request.clientTags ?? undefined,
    taskOffsets: request.taskOffsets ?? undefined,
    taskEndOffsets: request.taskEndOffsets ?? undefined,
    asksForShutdown: request.shutdownApplication,
    endpointsEpoch: request.endpointInformationEpoch,
    isNewClient: context.apiVersion >= 1,
  };
}
