/**
 * LeaveGroup (key 13), versions 0-5.
 *
 * A request names one member up to v2, and several from v3 (KIP-345), each with its own result. A static member can be removed by its
 * instance id alone. If the response is NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS, the broker still forwards the member's departure
 * to the coordinator (`group/moves/`).
 *
 * A group that uses the consumer protocol also serves this request for its classic members (KIP-848 migration).
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type LeaveGroupRequest,
  type LeaveGroupResponse,
  leaveGroupApi,
  newLeaveGroupResponse,
} from "../../protocol/messages/leave-group.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups">;

export class LeaveGroupHandler extends BaseHandler<Services, LeaveGroupRequest, LeaveGroupResponse> {
  readonly api = leaveGroupApi;
  readonly minVersion = 0;
  readonly maxVersion = 5;

  async handle(request: LeaveGroupRequest, context: RequestContext): Promise<LeaveGroupResponse> {
    const hasMany = context.apiVersion >= 3;
    const { group } = PERMISSIONS[13];
    if (!isAllowed(this.services, context, group, request.groupId)) return newLeaveGroupResponse({ errorCode: group.refusal });
    if (request.groupId === "") return newLeaveGroupResponse({ errorCode: ErrorCodes.INVALID_GROUP_ID });
    const identities = hasMany
      ? request.members.map(({ memberId, groupInstanceId, reason }) => ({
          memberId,
          groupInstanceId: groupInstanceId ?? undefined,
          reason: reason ?? undefined,
        }))
      : [{ memberId: request.memberId, groupInstanceId: undefined }];
    const results = await this.services.groups.leave(request.groupId, identities);
    if (typeof results === "string") return newLeaveGroupResponse({ errorCode: groupErrorCode(results) });
    if (!hasMany) return newLeaveGroupResponse({ errorCode: groupErrorCode(results[0]?.error) });
    return newLeaveGroupResponse({
      members: results.map(({ memberId, groupInstanceId, error }) => ({
        memberId,
        groupInstanceId: groupInstanceId ?? null,
        errorCode: groupErrorCode(error),
      })),
    });
  }
}
