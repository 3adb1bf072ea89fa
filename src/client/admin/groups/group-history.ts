/** Reads a group's history from its coordinator, and puts its events into words. */
import { showElapsed } from "../../../base/text/elapsed.ts";
import {
  GROUP_HISTORY_CALL,
  type GroupEventFields,
  type GroupHistoryFields,
  type RebalanceCause,
  type RetentionFields,
  type RewindFields,
} from "../../../protocol/groups/group-history.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";

/**
 * Reads a consumer group's recent rebalances and other events from its coordinator. Returns undefined if the server does not support this
 * Weir-specific request. It does not retry, so call it within `client.retrying`.
 */
export async function readGroupHistory(client: KafkaClient, groupId: string): Promise<GroupHistoryFields | undefined> {
  return askBroker(await client.coordinator(groupId), GROUP_HISTORY_CALL, { group: groupId }, `history of group ${groupId}`);
}

/**
 * The text that describes each cause of a rebalance. Most texts continue a sentence that begins with the member, as in: client "a" left the
 * group.
 */
const CAUSES: Readonly<Record<RebalanceCause, string>> = {
  joined: "joined the group",
  rejoined: "asked for a rebalance",
  "subscription-changed": "changed its subscription",
  left: "left the group",
  "poll-timeout": "left the group, because max.poll.interval.ms had passed",
  "session-timeout": "was removed, because it sent no heartbeat within its session timeout",
  "rebalance-timeout": "was removed, because it did not take part in the rebalance in time",
  replaced: "was replaced by a member with the same group.instance.id",
  "topics-changed": "subscribed topics were created, deleted or given more partitions",
  coordinator: "the coordinator began it",
};

/** Describes a group event in one or more sentences. Text from clients is quoted as JSON, and still needs escaping for HTML. */
export function describeGroupEvent(event: GroupEventFields): string {
  if (event.kind === "began-at-end")
    return `Had no offsets for ${event.topic}, asked for its end, and began after ${count(event.records, "record")} that it has not read.`;
  if (event.kind === "offsets-expired") {
    return `The offsets of ${count(event.partitions, "partition")} of ${event.topics.join(", ")} expired after ${describeRetention(event)}.`;
  }
  const first = describeCause(event);
  const later = (event.removed ?? []).map((each) => ` Meanwhile client ${JSON.stringify(each.member.clientId)} ${describeCause(each)}`);
  return `${first.charAt(0).toUpperCase()}${first.slice(1)}${later.join("")}`;
}

/** Describes in one sentence an offset commit that went backwards. The client id in it is quoted as JSON. */
export function describeRewind({ topic, partition, from, to, partitions, by, member }: RewindFields): string {
  const other = by === "transaction" ? "A transaction" : "A client that is no member, such as a tool,";
  const who = member === null ? other : `Client ${JSON.stringify(member.clientId)} at ${member.host}`;
  const more = partitions > 1 ? `, and ${count(partitions - 1, "more partition")}` : "";
  return `${who} set back partition ${partition} of ${topic} from offset ${from} to ${to}${more}.`;
}

export function describeRetention({ retentionMs, isSetByClient }: RetentionFields): string {
  return `${isSetByClient ? "the retention that the client had set" : "offsets.retention.minutes"} (${showElapsed(retentionMs)})`;
}

function describeCause({ cause, reason }: { readonly cause: RebalanceCause; readonly reason: string | null }): string {
  // A broker of a later release may report a cause that `CAUSES` lacks. Its raw name is then shown.
  const what = CAUSES[cause] ?? cause;
  if (cause === "poll-timeout" && reason === null) return "dropped out after max.poll.interval.ms without progress, and came back.";
  if (reason === null) return `${what}.`;
  return cause === "coordinator" ? `${what}, because ${reason}.` : `${what}. Its reason: ${JSON.stringify(reason)}`;
}

const count = (number: number, noun: string): string => `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;
