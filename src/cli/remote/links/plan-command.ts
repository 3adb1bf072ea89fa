/** `weir link create` and `update`, and their dry runs. */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import { nonRetryable } from "../../../base/trouble.ts";
import type { LinkQuestion } from "../../../protocol/links/link-call.ts";
import type { LinkPlan } from "../../../protocol/links/link-reports.ts";
import { counted, renderFields, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { askChange } from "./ask-change.ts";
import { renderLinkJson, renderNext, renderProblem, renderSeconds, reportFailure } from "./link-words.ts";

type PlanQuestion = Extract<LinkQuestion, { readonly verb: "create" | "update" }>;

export async function planLink({ client, output, print }: BrokerSession, question: PlanQuestion): Promise<number> {
  const { verb, name, isDryRun } = question;
  const { plan, isApplied } = await askChange(client, question);
  await print(output === "json" ? renderLinkJson({ link: name, isApplied, plan }) : renderPlan(plan));
  for (const obstacle of plan.obstacles) reportFailure(obstacle);
  if (!isApplied && (plan.obstacles.length > 0 || !isDryRun)) {
    const message = `link ${name} ${isDryRun ? "cannot be" : "was not"} ${verb}d`;
    throw nonRetryable("link-obstructed", message, "fix those problems and repeat the command");
  }
  if (output === "table") {
    if (isApplied) await print(`${verb}d link ${name}\n${renderNext(`weir link status ${name} --wait`)}`);
    else await print(`nothing was changed\n${renderNext("repeat the command without --dry-run")}`);
  }
  return plan.obstacles.length === 0 ? 0 : 1;
}

function renderPlan({ sourceClusterId, topics, groups, aclCount, quotaCount, estimatedSeconds, warnings }: LinkPlan): string {
  const rows = topics.map(({ topic, partitions, records, sizeBytes }) => [
    topic,
    partitions,
    records,
    sizeBytes === null ? null : renderBytes(sizeBytes),
  ]);
  const isSized = topics.every(({ sizeBytes }) => sizeBytes !== null);
  const totals = renderFields([
    ["source cluster", sourceClusterId],
    ["topics", `${topics.length}, with ${counted(sum(topics.map(({ partitions }) => partitions)), "partition")}`],
    ["size", isSized ? renderBytes(sum(topics.map(({ sizeBytes }) => sizeBytes ?? 0))) : "not known"],
    ["groups", groups.length],
    ["ACLs", aclCount],
    ["quotas", quotaCount],
    ...(estimatedSeconds === null ? [] : [["time to copy", `about ${renderSeconds(estimatedSeconds)}`] as const]),
  ]);
  const table = rows.length === 0 ? "" : `${renderTable(["topic", "partitions", "records", "size"], rows)}\n`;
  return table + totals + warnings.map((warning) => renderProblem("warning", warning)).join("");
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
