/**
 * Renders details of a group for a terminal: its errors, its subscriptions, its offset commits that went backwards, and its replaced static
 * members.
 */
import { showElapsed } from "../../../base/text/elapsed.ts";
import { listSome } from "../../../base/text/list-some.ts";
import type { GroupFacts } from "../../../client/admin/groups/group-facts.ts";
import type { GroupSubscription } from "../../../client/admin/result-schemas.ts";
import { counted, joinParts, renderLines, renderTable } from "../../output.ts";
import { NAME_CHARACTERS, nameApplication, SENTENCE_CHARACTERS, showText } from "../client-text.ts";
import { renderErrors } from "../clients/render-applications.ts";
import { renderTrend, showMost, showPerMinute } from "../render-trend.ts";

const SHOWN = 3;

const showName = (name: string): string => showText(name, NAME_CHARACTERS);

/** Renders a group's recent errors and unusual events. Returns an empty string if there were none. */
export function renderFacts(facts: GroupFacts, nowMs: number): string {
  const { errors, errorCount, subscriptions, createdTopics, rewinds, replacements } = facts;
  const showAgo = (atMs: number): string => `${showElapsed(Math.max(0, nowMs - atMs))} ago`;
  const problems = subscriptions?.flatMap(({ problem }) => problem ?? []) ?? [];
  const lines = problems.slice(0, SHOWN).map((problem) => showText(problem, SENTENCE_CHARACTERS));
  if (problems.length > SHOWN) lines.push(`and ${counted(problems.length - SHOWN, "more topic")}; --subscriptions shows all`);
  if (createdTopics.length > 0)
    lines.push(`Created automatically, because the application asked for them: ${listSome(createdTopics, SHOWN, { show: showName })}`);
  if (replacements?.count) {
    lines.push(`Members that a process with the same group.instance.id has replaced in the last hour: ${replacements.count}`);
    for (const { atMs, instance } of replacements.latest.slice(0, SHOWN)) lines.push(`  ${showAgo(atMs)}: ${showName(instance)}`);
  }
  if (rewinds?.count) {
    lines.push(`Commits that went backwards in the last hour: ${rewinds.count}`);
    for (const { atMs, message } of rewinds.latest.slice(0, SHOWN))
      lines.push(`  ${showAgo(atMs)}: ${showText(message, SENTENCE_CHARACTERS)}`);
  }
  const listed = errors.slice(0, SHOWN).map(({ application, error }) => `${nameApplication(application)}\n${renderErrors([error], nowMs)}`);
  const more = errors.length > SHOWN ? "`weir cluster clients --problems` shows more\n" : "";
  return joinParts([errorCount ? `Errors in the last hour: ${errorCount}\n${listed.join("")}${more}` : "", renderLines(lines)]);
}

export function renderSubscriptions(subscriptions: readonly GroupSubscription[]): string {
  const cells = subscriptions.map((each) => [showName(each.topic), each.subscribers, each.partitions, each.assigned, each.misassigned]);
  return renderTable(["topic", "subscribers", "partitions", "assigned to subscribers", "assigned to others"], cells);
}

export function renderGroupTrend({ trend }: GroupFacts): string {
  return renderTrend([
    { name: "members", values: trend.members, show: showMost },
    { name: "connections", values: trend.connections, show: showMost },
    { name: "errors", values: trend.errors, show: showPerMinute },
    { name: "commits backwards", values: trend.rewinds, show: showPerMinute },
    { name: "members replaced", values: trend.replacements, show: showPerMinute },
  ]);
}
