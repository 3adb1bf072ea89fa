/**
 * DescribeGroups (key 15), versions 0-6.
 *
 * A group that does not exist, or is not a classic group, is reported with the state "Dead". From v6 it also gets GROUP_ID_NOT_FOUND
 * (KIP-1043). The members' metadata is returned only while the group is Stable.
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribedGroup,
  type DescribeGroupsRequest,
  type DescribeGroupsResponse,
  describeGroupsApi,
  newDescribedGroup,
  newDescribeGroupsResponse,
} from "../../protocol/messages/describe-groups.ts";
import { addGroupOperations } from "../authorized-operations.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups" | "tenantGuard">;

const FIRST_WITH_INSTANCE_IDS = 4;
const FIRST_WITH_NOT_FOUND = 6;

export class DescribeGroupsHandler extends BaseHandler<Services, DescribeGroupsRequest, Lazy<DescribeGroupsResponse>> {
  readonly api = describeGroupsApi;
  readonly minVersion = 0;
  readonly maxVersion = 6;

  handle(request: DescribeGroupsRequest, context: RequestContext): Lazy<DescribeGroupsResponse> {
    const described = lazyList(request.groups, (groupId) => this.#describe(groupId, context), String);
    const groups = request.includeAuthorizedOperations ? addGroupOperations(this.services, context, described) : described;
    return { ...newDescribeGroupsResponse(), groups };
  }

  async #describe(groupId: string, context: RequestContext): Promise<Lazy<DescribedGroup>> {
    const { apiVersion } = context;
    if (!isAllowed(this.services, context, PERMISSIONS[15].group, groupId))
      return newDescribedGroup({ groupId, errorCode: PERMISSIONS[15].group.refusal });
    const found = await this.services.groups.describe(groupId);
    if (found === "other-type") return describeMissing(groupId, apiVersion, `Group ${groupId} is not a classic group.`);
    if (found === "group-not-found") return describeMissing(groupId, apiVersion, `Group ${groupId} not found.`);
    if (typeof found === "string") return newDescribedGroup({ groupId, errorCode: groupErrorCode(found) });
    const show = this.services.tenantGuard.showEmbeddedTopics(context, found.protocolType);
    return {
      ...newDescribedGroup({ groupId, groupState: found.state, protocolType: found.protocolType, protocolData: found.protocolName }),
      members: lazyList(found.members, (member) => ({
        memberId: member.memberId,
        groupInstanceId: apiVersion >= FIRST_WITH_INSTANCE_IDS ? (member.groupInstanceId ?? null) : null,
        clientId: member.clientId,
        clientHost: member.clientHost,
        memberMetadata: show("subscription", member.metadata),
        memberAssignment: show("assignment", member.assignment),
      })),
    };
  }
}

function describeMissing(groupId: string, apiVersion: number, errorMessage: string): DescribedGroup {
  const group = newDescribedGroup({ groupId, groupState: "Dead" });
  if (apiVersion < FIRST_WITH_NOT_FOUND) return group;
  return { ...group, errorCode: ErrorCodes.GROUP_ID_NOT_FOUND, errorMessage };
}
