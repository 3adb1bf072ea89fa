/**
 * Serves the `weir link` commands, which manage cluster links. Reading a link's status needs the DESCRIBE permission on the cluster. All
 * other commands need ALTER.
 */

import { checkQuestion } from "../../link/admin/link-questions.ts";
import { toProblem } from "../../link/link-problems.ts";
import { LINK_CALL, type LinkAnswer, type LinkQuestion } from "../../protocol/links/link-call.ts";
import type { LinkProblem, LinkStatus } from "../../protocol/links/link-reports.ts";
import { logAction } from "../audit.ts";
import type { RequestContext } from "../handler.ts";
import { CHANGE_LINKS, isAllowed, isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "links" | "logger">;

export const LINK_SERVICE: OwnService<Services, unknown, LinkAnswer> = {
  call: LINK_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, unchecked, context) {
    const right = (unchecked as Partial<LinkQuestion> | null)?.verb === "status" ? PERMISSIONS[60].reports : CHANGE_LINKS;
    if (!isAllowedOnCluster(services, context, right)) return refusalOf(right);
    let request: LinkQuestion;
    try {
      request = checkQuestion(unchecked);
    } catch (error) {
      return { kind: "refused", problem: toProblem(error) };
    }
    const answer = await services.links.commands.answer(request);
    if (answer.kind !== "status") {
      audit(services, context, request, answer);
      return answer;
    }
    const showsGroup = (group: string) => isAllowed(services, context, PERMISSIONS[60].group, group, true);
    return { ...answer, links: answer.links.map((link) => hideNames(link, getVisibility(services, context), showsGroup)) };
  },
};

/** Leaves out the topics and groups that the client may not describe, and the warnings about them. */
export function hideNames(link: LinkStatus, showsTopic: (name: string) => boolean, showsGroup: (name: string) => boolean): LinkStatus {
  const hidden = new Set([
    ...link.topics.flatMap(({ topic }) => (showsTopic(topic) ? [] : topic)),
    ...link.groups.flatMap(({ group }) => (showsGroup(group) ? [] : group)),
  ]);
  const isShown = ({ topic, group, message }: LinkProblem) =>
    (topic === undefined || showsTopic(topic)) &&
    (group === undefined || showsGroup(group)) &&
    !message.split(/[\s,:;"'`()]+/).some((word) => [word, word.replace(/(-\d+)?\.?$/, "")].some((name) => hidden.has(name)));
  return {
    ...link,
    problems: link.problems.map((problem) =>
      isShown(problem) ? problem : { code: problem.code, message: "the details are hidden by ACLs" },
    ),
    warnings: link.warnings.filter(isShown),
    topics: link.topics.filter(({ topic }) => showsTopic(topic)),
    groups: link.groups
      .filter(({ group }) => showsGroup(group))
      .map((group) => ({
        ...group,
        topics: group.topics.filter(showsTopic),
        ...(group.copiedTopics && { copiedTopics: group.copiedTopics.filter(showsTopic) }),
        ...(group.movedTopics && { movedTopics: group.movedTopics.filter(showsTopic) }),
      })),
  };
}

function findRefusal(answer: LinkAnswer): LinkProblem | undefined {
  if (answer.kind === "plan") return answer.plan.obstacles[0];
  if (answer.kind === "topics") return answer.topics.find(({ outcome }) => outcome === "refused")?.problem;
  return answer.kind === "refused" ? answer.problem : undefined;
}

function audit({ logger, authorizer, config }: Services, { connection }: RequestContext, request: LinkQuestion, answer: LinkAnswer): void {
  if (!authorizer.isEnabled && config.get("audit.log") === "") return;
  if (("isDryRun" in request && request.isDryRun) || (request.verb === "failover" && !request.acceptsLoss)) return;
  const refusal = findRefusal(answer);
  const api = `link ${request.verb}`;
  const topics =
    "topics" in request ? ` (${request.topics.slice(0, 20).join(", ")})` : "group" in request ? ` (group ${request.group})` : "";
  const count = answer.kind === "topics" ? answer.topics.length : 1;
  logAction(logger, connection, request.name + topics, { api, count, result: refusal?.code ?? "NONE" });
}
