/**
 * ConsumerGroupHeartbeat (key 68), versions 0-1 (KIP-848).
 *
 * With this request a member joins its group (epoch 0), keeps its session alive, reports its partitions, and receives its assignment. It
 * leaves with epoch -1, or with -2 if it is a static member that will return. The response is sent when the state that it shows is durable.
 * From v1, the client generates the member id, and may subscribe by a pattern in RE2's syntax.
 */

import { readConsumerAssignors } from "../../config/checks/group-checks.ts";
import { type Assignment, type ConsumerHeartbeat, isRefusal, type Viewer } from "../../group/consumer/consumer-group-types.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  consumerGroupHeartbeatApi,
  newConsumerGroupHeartbeatResponse,
} from "../../protocol/messages/consumer-group-heartbeat.ts";
import type { ApiError } from "../answers.ts";
import {
  clientHostOf,
  type ErrorFields,
  explainGroupError,
  groupErrorCode,
  identifyOwner,
  isBlank,
  isConsumerProtocolServed,
  withMessage,
} from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, mayMatch, PERMISSIONS, refusalOf } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "config" | "groups" | "metadata" | "zoneTraffic">;

/** The first version in which the client generates the member id. */
const FIRST_WITH_CLIENT_MEMBER_ID = 1;
const STATIC_LEAVE_EPOCH = -2;

export class ConsumerGroupHeartbeatHandler extends BaseHandler<Services, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse> {
  readonly api = consumerGroupHeartbeatApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;
  /** The request's buffer can be reused after the response. Only unknown tagged fields refer to it, and nothing reads them. */
  readonly isFrameFreeAfterAnswer = true;
  /**
   * A heartbeat may begin before the connection's earlier requests are durable. Consumers send heartbeats between asynchronous offset
   * commits. Without the overlap, a commit after a heartbeat would wait until the commits before that heartbeat are durable.
   */
  readonly mayOverlap = true;
  readonly #assignors = readConsumerAssignors(this.services.config.get("group.consumer.assignors"));

  async handle(request: ConsumerGroupHeartbeatRequest, context: RequestContext): Promise<ConsumerGroupHeartbeatResponse> {
    if (!isConsumerProtocolServed(this.services)) {
      return newConsumerGroupHeartbeatResponse({ errorCode: ErrorCodes.UNSUPPORTED_VERSION });
    }
    const refusal = this.#findRefusal(request, context);
    if (refusal !== undefined) return newConsumerGroupHeartbeatResponse({ errorCode: refusal.code, errorMessage: refusal.message });
    const invalid = this.#findInvalid(request, context.apiVersion);
    if (invalid !== undefined) return newConsumerGroupHeartbeatResponse(invalid);
    const heartbeat: ConsumerHeartbeat = {
      groupId: request.groupId,
      memberId: request.memberId === "" ? this.services.groups.newMemberId() : request.memberId,
      memberEpoch: request.memberEpoch,
      instanceId: request.instanceId ?? undefined,
      rackId: request.rackId ?? undefined,
      clientId: context.clientId ?? "",
      clientHost: clientHostOf(context),
      connectionId: context.connection.id,
      zone: this.services.zoneTraffic.clientZones.find(context),
      rebalanceTimeoutMs: request.rebalanceTimeoutMs === -1 ? undefined : request.rebalanceTimeoutMs,
      topics: request.subscribedTopicNames ?? undefined,
      pattern: request.subscribedTopicRegex ?? undefined,
      serverAssignor: request.serverAssignor ?? undefined,
      owned: toOwned(request),
      viewer: this.services.authorizer.isEnabled ? this.#describeViewer(context) : undefined,
    };
    const answer = await this.services.groups.heartbeatConsumer(heartbeat, context.onApplied, identifyOwner(this.services, context));
    if (isRefusal(answer)) {
      const response = newConsumerGroupHeartbeatResponse(withMessage(groupErrorCode(answer.error), answer.message));
      return explainGroupError(this.services, context, answer.error, response);
    }
    const { memberId, memberEpoch, heartbeatIntervalMs, assignment } = answer;
    return newConsumerGroupHeartbeatResponse({
      memberId,
      memberEpoch,
      heartbeatIntervalMs,
      assignment: assignment === undefined ? null : toAssignment(assignment),
    });
  }

  #findRefusal({ groupId, subscribedTopicNames }: ConsumerGroupHeartbeatRequest, context: RequestContext): ApiError | undefined {
    const { group, topic } = PERMISSIONS[68];
    if (!isAllowed(this.services, context, group, groupId)) return refusalOf(group);
    const mayDescribe = (name: string): boolean => isAllowed(this.services, context, topic, name);
    return subscribedTopicNames === null || subscribedTopicNames.every(mayDescribe) ? undefined : refusalOf(topic);
  }

  #describeViewer(context: RequestContext): Viewer {
    const { principal, host, groups } = context.connection;
    // The group uses the returned object later, to check ACLs for topics that match the member's pattern. It may outlive the connection, so
    // it gets a copy of the client's identity and not the connection itself.
    const asker = { connection: { principal, host, groups }, apiName: context.apiName };
    return {
      key: JSON.stringify([principal, host, groups]),
      mayMatch: (pattern, name) => mayMatch(this.services, asker, PERMISSIONS[68].topic, pattern, name),
    };
  }

  #findInvalid(request: ConsumerGroupHeartbeatRequest, apiVersion: number): ErrorFields | undefined {
    const { memberEpoch, serverAssignor } = request;
    const needsMemberId = apiVersion >= FIRST_WITH_CLIENT_MEMBER_ID || memberEpoch > 0 || memberEpoch === -1;
    const errorMessage = findInvalid(request, needsMemberId);
    if (errorMessage !== undefined) return { errorCode: ErrorCodes.INVALID_REQUEST, errorMessage };
    if (serverAssignor === null || this.#assignors.includes(serverAssignor)) return undefined;
    const message = `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${this.#assignors.join(", ")}.`;
    return withMessage(ErrorCodes.UNSUPPORTED_ASSIGNOR, message);
  }
}

/** Validates the request with Kafka's messages and order of checks. Returns undefined if it is valid. */
function findInvalid(request: ConsumerGroupHeartbeatRequest, needsMemberId: boolean): string | undefined {
  const { memberEpoch } = request;
  if (needsMemberId && isBlank(request.memberId)) return "MemberId can't be empty.";
  if (isBlank(request.groupId)) return "GroupId can't be empty.";
  if (request.instanceId !== null && isBlank(request.instanceId)) return "InstanceId can't be empty.";
  if (request.rackId !== null && isBlank(request.rackId)) return "RackId can't be empty.";
  if (memberEpoch === 0) {
    if (request.rebalanceTimeoutMs === -1) return "RebalanceTimeoutMs must be provided in first request.";
    if (request.topicPartitions === null || request.topicPartitions.length > 0) return "TopicPartitions must be empty when (re-)joining.";
    if (request.subscribedTopicNames === null && request.subscribedTopicRegex === null) {
      return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.";
    }
    return undefined;
  }
  if (memberEpoch === STATIC_LEAVE_EPOCH) return request.instanceId === null ? "InstanceId can't be null." : undefined;
  return memberEpoch < STATIC_LEAVE_EPOCH ? "MemberEpoch is invalid." : undefined;
}

function toOwned({ topicPartitions }: ConsumerGroupHeartbeatRequest): Assignment | undefined {
  return topicPartitions === null ? undefined : new Map(topicPartitions.map(({ topicId, partitions }) => [topicId, partitions]));
}

function toAssignment(assignment: Assignment) {
  return {
    topicPartitions: Array.from(assignment, ([topicId, partitions]) => ({ topicId, partitions: [...partitions] })),
  };
}
