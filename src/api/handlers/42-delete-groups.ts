/**
 * DeleteGroups (key 42), versions 0-3.
 *
 * A group without members is deleted with its offsets, and the response is sent when that is durable. As in Kafka, errors have no message,
 * even in v3. A share group's delivery state is deleted first. If that cannot be finished now, the response is COORDINATOR_NOT_AVAILABLE
 * and the group stays.
 */

import {
  type DeleteGroupsRequest,
  type DeleteGroupsResponse,
  deleteGroupsApi,
  newDeletableGroupResult,
  newDeleteGroupsResponse,
} from "../../protocol/messages/delete-groups.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups">;

export class DeleteGroupsHandler extends BaseHandler<Services, DeleteGroupsRequest, DeleteGroupsResponse> {
  readonly api = deleteGroupsApi;
  readonly minVersion = 0;
  readonly maxVersion = 3;

  async handle(request: DeleteGroupsRequest, context: RequestContext): Promise<DeleteGroupsResponse> {
    const groupIds = [...new Set(request.groupsNames)];
    const results = groupIds.map(async (groupId) => newDeletableGroupResult({ groupId, errorCode: await this.#delete(groupId, context) }));
    return newDeleteGroupsResponse({ results: await Promise.all(results) });
  }

  async #delete(groupId: string, context: RequestContext): Promise<number> {
    const { group } = PERMISSIONS[42];
    if (!isAllowed(this.services, context, group, groupId)) return group.refusal;
    return groupErrorCode(await this.services.groups.deleteGroup(groupId));
  }
}
