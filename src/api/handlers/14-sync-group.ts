/**
 * SyncGroup (key 14), versions 0-5.
 *
 * It implements Kafka's classic group protocol. The group leader's assignment is sent to all members once it is durable. The protocol type
 * and name are checked from v5 (KIP-559).
 *
 * A group that uses the consumer protocol also serves this request for its classic members (KIP-848 migration).
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import { newSyncGroupResponse, type SyncGroupRequest, type SyncGroupResponse, syncGroupApi } from "../../protocol/messages/sync-group.ts";
import { explainGroupError, groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "groups" | "tenantGuard">;

export class SyncGroupHandler extends BaseHandler<Services, SyncGroupRequest, SyncGroupResponse> {
  readonly api = syncGroupApi;
  readonly minVersion = 0;
  readonly maxVersion = 5;

  async handle(request: SyncGroupRequest, context: RequestContext): Promise<SyncGroupResponse> {
    const { groupId, memberId, groupInstanceId, protocolType, protocolName } = request;
    if (context.apiVersion >= 5 && (protocolType === null || protocolName === null)) {
      return newSyncGroupResponse({ errorCode: ErrorCodes.INCONSISTENT_GROUP_PROTOCOL });
    }
    if (!isAllowed(this.services, context, PERMISSIONS[14].group, groupId))
      return newSyncGroupResponse({ errorCode: PERMISSIONS[14].group.refusal });
    if (groupId === "") return newSyncGroupResponse({ errorCode: ErrorCodes.INVALID_GROUP_ID });
    if (this.services.tenantGuard.namesForeignTopic(context, request))
      return newSyncGroupResponse({ errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED });
    const answer = await this.services.groups.sync({
      groupId,
      memberId,
      groupInstanceId: groupInstanceId ?? undefined,
      generation: request.generationId,
      protocolType: protocolType ?? undefined,
      protocolName: protocolName ?? undefined,
      assignments: new Map(request.assignments.map((each) => [each.memberId, each.assignment])),
    });
    const errorCode = groupErrorCode(answer.error);
    const response = newSyncGroupResponse({
      // Java's consumer treats COORDINATOR_LOAD_IN_PROGRESS as fatal in this API. After NOT_COORDINATOR, it pauses and joins again.
      errorCode: errorCode === ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCodes.NOT_COORDINATOR : errorCode,
      protocolType: answer.protocolType ?? null,
      protocolName: answer.protocolName ?? null,
      assignment: this.services.tenantGuard.hideForeignTopics(context, answer.protocolType)("assignment", answer.assignment),
    });
    return explainGroupError(this.services, context, answer.error, response);
  }
}
