/** Reports a consumer group's history, and the problems diagnosed from it (findings), to a client that may describe the group. */

import { HIDDEN_TOPICS } from "../../protocol/cost-report.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { GROUP_HISTORY_CALL, type GroupEventFields, type GroupHistoryFields } from "../../protocol/groups/group-history.ts";
import type { HistoryFindingFields } from "../../protocol/groups/history-findings.ts";
import { groupErrorCode } from "../group-answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "authorizer" | "groups">;

export const GROUP_HISTORY_SERVICE: OwnService<Services, { readonly group: string }, GroupHistoryFields> = {
  call: GROUP_HISTORY_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { group }, context) {
    const { groups } = services;
    if (!isAllowed(services, context, PERMISSIONS[60].group, group)) return { code: ErrorCodes.GROUP_AUTHORIZATION_FAILED, message: null };
    const history = await groups.withShard(group, (shard) => groups.history.read(group, shard.loaded?.atMs ?? 0));
    if (typeof history === "string") return { code: groupErrorCode(history), message: null };
    const isVisible = getVisibility(services, context);
    const { events, rewinds } = history;
    return {
      ...history,
      events: events.flatMap((event) => hideTopics(event, isVisible)),
      rewinds: rewinds && { ...rewinds, latest: rewinds.latest.filter(({ topic }) => isVisible(topic)) },
    };
  },
};

/** Lists the problems diagnosed from the histories of the groups that the client may describe. */
export function listHistoryFindings(services: Services, context: RequestContext): HistoryFindingFields[] {
  const isVisible = getVisibility(services, context);
  return services.groups.history
    .listFindings()
    .filter(({ group }) => isAllowed(services, context, PERMISSIONS[60].group, group, true))
    .map((finding) => ("topics" in finding ? { ...finding, topics: hideNames(finding.topics, isVisible) } : finding));
}

function hideNames(topics: readonly string[], isVisible: (topic: string) => boolean): string[] {
  return [...new Set(topics.map((topic) => (isVisible(topic) ? topic : HIDDEN_TOPICS)))];
}

function hideTopics(event: GroupEventFields, isVisible: (topic: string) => boolean): GroupEventFields[] {
  if (event.kind === "offsets-expired") return [{ ...event, topics: hideNames(event.topics, isVisible) }];
  return event.kind === "began-at-end" && !isVisible(event.topic) ? [] : [event];
}
