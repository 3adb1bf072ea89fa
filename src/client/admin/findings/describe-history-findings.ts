/** Builds the messages of the findings in a group's history: repeated rebalances, a waiting rebalance, and expired offsets. */

import { cutText } from "../../../base/text/cut-text.ts";
import { showElapsed } from "../../../base/text/elapsed.ts";
import type { HistoryFindingFields, RebalancePattern } from "../../../protocol/groups/history-findings.ts";
import { gradeHistoryFinding } from "../../../protocol/lag/finding-grades.ts";
import type { Attention } from "../attention.ts";
import { describeRetention } from "../groups/group-history.ts";

type Rebalances = Extract<HistoryFindingFields, { kind: "rebalances" }>;

const NAME_CHARACTERS = 200;

const REMEDIES: Readonly<Record<RebalancePattern, string>> = {
  slow: "The consumer usually needs longer than max.poll.interval.ms between two polls. Make the processing faster, take fewer records at a time (max.poll.records in Java), or raise max.poll.interval.ms.",
  expiring:
    "Usually the process crashes, is killed or ends without closing its consumer. Look at its log and its restarts. If it keeps running, it is paused or blocked for longer than its session timeout. KafkaJS sends no heartbeats while a handler runs, so call heartbeat() there or raise sessionTimeout.",
  fencing: "Two running processes have the same group.instance.id. Give each instance its own.",
  leaving:
    "Usually the application restarts, or creates a new consumer for each piece of work. Look at its log, and keep one consumer open. A consumer also leaves if it needs longer than max.poll.interval.ms between two polls.",
  rejoining:
    "Usually the application keeps calling subscribe() with other topics, or enforceRebalance(). Subscribe once, and then only poll.",
};

const BLOCKED =
  "The process keeps running, but sends no heartbeats for longer than its session timeout. Look for a call that blocks it, or raise `session.timeout.ms`. KafkaJS sends no heartbeats while a handler runs, so call heartbeat() there.";

const quote = (name: string): string => JSON.stringify(cutText(name, NAME_CHARACTERS));

export function describeHistoryFinding(finding: HistoryFindingFields): Attention {
  const common = { ...gradeHistoryFinding(finding), broker: null, group: finding.group };
  const group = `group ${quote(finding.group)}`;
  if (finding.kind === "rebalances") {
    const [message, remedy] = [describeRebalances(finding), REMEDIES[finding.pattern]];
    if (finding.harm === "removed-alive") return { ...common, message: `${message} It was still running, and came back.`, remedy: BLOCKED };
    return { ...common, message: finding.harm === undefined ? message : `${message} Other members had to wait for that.`, remedy };
  }
  if (finding.kind === "waiting") {
    const { member, forMs } = finding;
    const message = `A rebalance of ${group} has waited ${showElapsed(forMs)} for client ${quote(member.clientId)} at ${member.host}, which still sends heartbeats.`;
    const remedy =
      "A consumer takes part in a rebalance when it polls, so this one is usually busy with its records, or blocked. Look at what it is doing. A lower max.poll.records shortens the wait.";
    return { ...common, message, remedy };
  }
  const { topics, retention, agoMs } = finding;
  const message = `The offsets of ${group} for ${topics.join(", ")} expired ${showElapsed(agoMs)} ago, after ${describeRetention(retention)}. The group has come back without them.`;
  const setting = retention.isSetByClient ? "the client's retention for offsets" : "the brokers' offsets.retention.minutes";
  const remedy = `Its consumers began where auto.offset.reset says, so they may have skipped or repeated records. To go back, stop them and use weir group reset. Raise ${setting} above the group's longest pause.`;
  return { ...common, message, remedy };
}

function describeRebalances({ group, pattern, member, cause, reason, count, forMs, isOneClient }: Rebalances): string {
  const [name, client] = [`group ${quote(group)}`, quote(member.clientId)];
  const times = `${count.toLocaleString("en")} times in ${showElapsed(forMs)}`;
  const [who, was] = isOneClient ? [`Client ${client}`, "was"] : ["Members", "were"];
  const last = isOneClient ? "" : ` The last one was client ${client}.`;
  const said = reason === null ? "" : ` Its reason: ${quote(reason)}`;
  if (pattern === "rejoining") return `${who} made ${name} rebalance ${times}, although no member came or went.${last}${said}`;
  if (pattern === "fencing")
    return `${who} ${was} replaced in ${name} ${times} while still running, by a member with the same group.instance.id.${last}`;
  if (pattern === "leaving") return `${who} joined ${name} and soon left it, ${times}.${last}${said}`;
  if (cause === "session-timeout")
    return `${who} ${was} removed from ${name} ${times}, because heartbeats stopped soon after the join.${last}`;
  if (cause === "rebalance-timeout")
    return `${who} ${was} removed from ${name} ${times}.${last} It did not take part in a rebalance in time.`;
  if (reason !== null) return `${who} left ${name} ${times}.${last}${said}`;
  return `${who} dropped out of ${name} ${times}.${last} It had made no progress for about max.poll.interval.ms, and came back.`;
}
