/**
 * ListGroups (key 16), versions 0-5.
 *
 * It lists the groups that this broker coordinates. They can be filtered by state from v4 (KIP-518), and by type from v5 (KIP-848). Both
 * filters ignore case.
 */

import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ListGroupsRequest,
  type ListGroupsResponse,
  listGroupsApi,
  newListGroupsResponse,
} from "../../protocol/messages/list-groups.ts";
import { OFFLINE_GROUPS } from "../../protocol/own-tags.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "groups" | "metadata">;

export class ListGroupsHandler extends BaseHandler<Services, ListGroupsRequest, Lazy<ListGroupsResponse>> {
  readonly api = listGroupsApi;
  readonly minVersion = 0;
  readonly maxVersion = 5;

  handle(request: ListGroupsRequest, context: RequestContext): Lazy<ListGroupsResponse> {
    const { apiVersion } = context;
    const listed = this.services.groups.list();
    if (typeof listed === "string") return newListGroupsResponse({ errorCode: groupErrorCode(listed) });
    const states = new Set(
      request.statesFilter.map((state) =>
        state
          .trim()
          .toLowerCase()
          .replace(/^not_ready$/, "notready"),
      ),
    );
    const types = new Set(request.typesFilter.map((type) => type.trim().toLowerCase()));
    const isWanted = (wanted: ReadonlySet<string>, word: string): boolean => wanted.size === 0 || wanted.has(word.toLowerCase());
    const isEveryShown = isAllowedOnCluster(this.services, context, PERMISSIONS[16].every, true);
    const isShown = (groupId: string): boolean => isEveryShown || isAllowed(this.services, context, PERMISSIONS[16].group, groupId, true);
    const groups = lazyList(listed, ({ groupId, type, protocolType, state }) => {
      if (!isWanted(types, type) || !isWanted(states, state) || !isShown(groupId)) return undefined;
      return { groupId, protocolType, groupState: apiVersion >= 4 ? state : "", groupType: apiVersion >= 5 ? type : "" };
    });
    const unknownTaggedFields = OFFLINE_GROUPS.request.read(request) === undefined ? [] : OFFLINE_GROUPS.answer.write(this.#countOffline());
    return { ...newListGroupsResponse(), groups, unknownTaggedFields };
  }

  #countOffline(): number {
    const { image } = this.services.metadata;
    const topic = image.getTopic(GROUPS_TOPIC);
    return topic === undefined ? 0 : new Replicas(image, this.services).countLeaderless(topic);
  }
}
