/**
 * The extra information in `weir group describe`: the group's client applications, the problems that brokers have diagnosed (findings), and
 * its rebalance history. The command also works if these cannot be read.
 */
import { renderTime } from "../../../base/text/render-time.ts";
import { keepTrouble } from "../../../base/trouble.ts";
import type { Application } from "../../../client/admin/clients/add-applications.ts";
import { readGroupApplications } from "../../../client/admin/findings/find-applications.ts";
import type { Finding } from "../../../client/admin/findings/finding.ts";
import { readKnownFindings } from "../../../client/admin/findings/known-findings.ts";
import { describeGroupEvent, readGroupHistory } from "../../../client/admin/groups/group-history.ts";
import type { GroupEventFields, GroupHistoryFields } from "../../../protocol/groups/group-history.ts";
import { type Cell, counted, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { CELL_CHARACTERS, SENTENCE_CHARACTERS, showText } from "../client-text.ts";

const MEMBER_ID_END = 8;

export interface GroupNotes {
  readonly applications: readonly Application[];
  readonly findings: readonly Finding[];
  /** The group's recent rebalances and other events. Null if the coordinator does not report them. */
  readonly history: GroupHistoryFields | null;
}

/** Reads a group's applications, findings and history. It warns of the parts that cannot be read, and does not fail. */
export async function readGroupNotes({ client, warn }: BrokerSession, group: string): Promise<GroupNotes> {
  const [applications, { findings, unchecked }, history] = await Promise.all([
    readGroupApplications(client, group),
    readKnownFindings(client, { group }),
    readGroupHistory(client, group).catch((error: unknown) => warn(`the group's history cannot be read: ${keepTrouble(error).message}`)),
  ]);
  // Warn of each kind of problem that could not be checked. That is skipped for a server that reports no applications, such as Apache
  // Kafka, because such a server never diagnoses problems.
  if (applications !== undefined) for (const sentence of unchecked) warn(sentence);
  return { applications: applications ?? [], findings, history: history ?? null };
}

export function toHistoryJson({ sinceMs, events }: GroupHistoryFields) {
  return { sinceMs, events: events.map((event) => ({ ...event, message: describeGroupEvent(event) })) };
}

/**
 * Returns the table cells of a rebalance: its duration, the number of members, and the member that caused it. A member id often begins with
 * the client id, so only its end is shown.
 */
function listRebalanceCells(event: GroupEventFields): Cell[] {
  if (event.kind !== "rebalance") return [null, null, null, null, null];
  const { durationMs, memberCount, member } = event;
  const duration = durationMs === null ? "not ended" : `${(durationMs / 1000).toFixed(1)} s`;
  if (member === null) return [duration, memberCount, null, null, null];
  const memberId = (member.memberId.length > MEMBER_ID_END ? "..." : "") + member.memberId.slice(-MEMBER_ID_END);
  return [duration, memberCount, ...[member.clientId, member.host, memberId].map((text) => showText(text, CELL_CHARACTERS))];
}

/** Renders the latest `most` events, the latest first. Returns an empty string if there are none. */
export function renderHistory(history: GroupHistoryFields | null, most = Number.POSITIVE_INFINITY): string {
  if (history === null || history.events.length === 0) return "";
  const [events, since] = [history.events, renderTime(history.sinceMs)];
  const rows = events
    .slice(0, most)
    .map((event) => [renderTime(event.atMs), ...listRebalanceCells(event), showText(describeGroupEvent(event), SENTENCE_CHARACTERS)]);
  const more = events.length > most ? `and ${counted(events.length - most, "earlier event")}; --history shows all\n` : "";
  return `History, as the coordinator knows it since ${since}:\n${renderTable(["time", "duration", "members", "client", "host", "member", "event"], rows)}${more}`;
}
