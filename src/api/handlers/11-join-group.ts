/**
 * JoinGroup (key 11), versions 0-9.
 *
 * It implements Kafka's classic group protocol, with the initial delay (KIP-134), static members (KIP-345), required member ids from v4
 * (KIP-394) and skipped assignments from v9 (KIP-814). The response waits until the members have joined the rebalance. As in Kafka, later
 * requests on the connection wait too.
 *
 * A group that uses the consumer protocol also serves this request for its classic members (KIP-848 migration).
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type JoinGroupRequest, type JoinGroupResponse, joinGroupApi, newJoinGroupResponse } from "../../protocol/messages/join-group.ts";
import { clientHostOf, explainGroupError, groupErrorCode, identifyOwner } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "config" | "groups" | "tenantGuard" | "zoneTraffic">;

export class JoinGroupHandler extends BaseHandler<Services, JoinGroupRequest, JoinGroupResponse> {
  readonly api = joinGroupApi;
  readonly minVersion = 0;
  readonly maxVersion = 9;

  async handle(request: JoinGroupRequest, context: RequestContext): Promise<JoinGroupResponse> {
    const { groupId, memberId, sessionTimeoutMs, protocolType, protocols } = request;
    const { apiVersion } = context;
    // Below v7 the protocol name must not be null.
    const noName = apiVersion >= 7 ? null : "";
    if (!isAllowed(this.services, context, PERMISSIONS[11].group, groupId))
      return newJoinGroupResponse({ errorCode: PERMISSIONS[11].group.refusal, protocolName: noName });
    const refusal = this.services.tenantGuard.namesForeignTopic(context, request)
      ? ErrorCodes.TOPIC_AUTHORIZATION_FAILED
      : this.#findRefusal(request);
    if (refusal !== ErrorCodes.NONE) return newJoinGroupResponse({ errorCode: refusal, memberId, protocolName: noName });
    const answer = await this.services.groups.join({
      groupId,
      memberId,
      groupInstanceId: request.groupInstanceId ?? undefined,
      clientId: context.clientId ?? "",
      clientHost: clientHostOf(context),
      zone: this.services.zoneTraffic.clientZones.find(context),
      connectionId: context.connection.id,
      owner: identifyOwner(this.services, context),
      reason: request.reason ?? undefined,
      protocolType,
      protocols,
      sessionTimeoutMs,
      rebalanceTimeoutMs: apiVersion === 0 ? sessionTimeoutMs : request.rebalanceTimeoutMs,
      requiresKnownMemberId: apiVersion >= 4,
      supportsSkippingAssignment: apiVersion >= 9,
    });
    const hide = this.services.tenantGuard.hideForeignTopics(context, protocolType);
    const response = newJoinGroupResponse({
      errorCode: groupErrorCode(answer.error),
      generationId: answer.generation,
      protocolType: answer.protocolType ?? null,
      protocolName: answer.protocolName ?? noName,
      leader: answer.leaderId,
      skipAssignment: answer.skipAssignment,
      memberId: answer.memberId,
      members: answer.members.map((member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId ?? null,
        metadata: hide("subscription", member.metadata),
      })),
    });
    return explainGroupError(this.services, context, answer.error, response);
  }

  #findRefusal({ groupId, sessionTimeoutMs }: JoinGroupRequest): number {
    const { config } = this.services;
    if (groupId === "") return ErrorCodes.INVALID_GROUP_ID;
    const isInRange =
      sessionTimeoutMs >= config.getNumber("group.min.session.timeout.ms") &&
      sessionTimeoutMs <= config.getNumber("group.max.session.timeout.ms");
    return isInRange ? ErrorCodes.NONE : ErrorCodes.INVALID_SESSION_TIMEOUT;
  }
}
