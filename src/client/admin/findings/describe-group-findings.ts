/**
 * Builds the messages of the findings about a group's offsets and members. The message says what was seen, and the remedy what that usually
 * means.
 */
import { showElapsed } from "../../../base/text/elapsed.ts";
import type { GroupClientFields, GroupFindingFields } from "../../../protocol/lag/lag-report.ts";
import type { Attention } from "../attention.ts";
import { countOf, quote, showCount } from "./finding-words.ts";

type OfKind<Kind> = Extract<GroupFindingFields, { readonly kind: Kind }>;
type Words = Pick<Attention, "severity" | "message" | "remedy">;

export const GROUP_CODES: Readonly<Record<GroupFindingFields["kind"], string>> = {
  stuck: "group-stuck",
  rebalancing: "group-rebalancing",
  deleted: "group-records-deleted",
  shared: "group-id-shared",
  unassigned: "group-partitions-unassigned",
  "commits-too-low": "group-commits-too-low",
  "not-committing": "group-not-committing",
  "began-at-end": "group-began-at-end",
};

const SKIP = "If the record is at fault, let the application pass over it, or stop the consumers and reset the group to the next offset.";

const nameClient = ({ clientId }: GroupClientFields): string => `client ${quote(clientId)}`;
const nameMember = ({ clients: [first] = [] }: GroupFindingFields): string => (first ? `Its ${nameClient(first)}` : "Its consumer");
const namePlace = ({ topic, partition }: { readonly topic: string; readonly partition: number }): string =>
  `${topic}, partition ${partition}`;

export function describeGroupFinding(finding: GroupFindingFields): Attention {
  const topic = "topic" in finding && finding.topic !== undefined && { topic: finding.topic };
  const partition = "partition" in finding && { partition: finding.partition };
  const { severity, message, remedy } = toWords(finding, `Group ${quote(finding.group)}`);
  return { severity, code: GROUP_CODES[finding.kind], broker: null, group: finding.group, ...topic, ...partition, message, remedy };
}

function toWords(finding: GroupFindingFields, group: string): Words {
  switch (finding.kind) {
    case "rebalancing":
      return describeRebalancing(finding, group);
    case "stuck":
      return describeStuck(finding, group);
    case "deleted":
      return describeDeleted(finding);
    case "shared":
      return describeShared(finding, group);
    case "unassigned":
      return {
        severity: "warning",
        message: `${group} subscribes to ${finding.topic}, but has assigned ${countOf(finding.partitions, "partition")} of it to no member for ${showElapsed(finding.forMs)}.`,
        remedy:
          "Usually the partitions were added, and the member that makes the assignment has not noticed. Restart one consumer, so that the group rebalances. If that does not help, check that each member may describe the topic.",
      };
    case "commits-too-low":
      return describeTooLow(finding, group);
    case "not-committing":
      return describeNotCommitting(finding, group);
    case "began-at-end":
      return {
        severity: "info",
        message: `${group} had no offsets for ${finding.topic}, and began at its end ${showElapsed(finding.forMs)} ago. It has not read the ${countOf(finding.records, "record")} before that, and has received nothing since.`,
        remedy:
          "Most clients do that by default (`auto.offset.reset=latest`), and new records will arrive. To read the earlier ones, stop the consumers, move the group to the beginning with `weir group reset`, and set `auto.offset.reset=earliest`.",
      };
  }
}

function describeRebalancing(finding: OfKind<"rebalancing">, group: string): Words {
  const time = showElapsed(finding.forMs);
  if (!("restarts" in finding)) {
    const remedy = "Look for a member that keeps restarting, or that needs longer than `max.poll.interval.ms` between two polls.";
    return { severity: "warning", message: `${group} has been rebalancing for ${time}, and makes no progress.`, remedy };
  }
  const { restarts, offset, partitions } = finding;
  const others = partitions === 1 ? "" : ` Its offsets stand still in ${showCount(partitions)} partitions of that topic.`;
  const suspect = partitions === 1 ? "at that record" : "at the next record of one of those partitions";
  return {
    severity: "warning",
    message: `${group} has not got past record ${offset} of ${namePlace(finding)}, for ${time}. ${nameMember(finding)} has joined and left at least ${restarts} times since.${others}`,
    remedy: `Usually the consumer crashes ${suspect}, or at one soon after it, and is restarted. Read its log. ${SKIP}`,
  };
}

function describeStuck(finding: OfKind<"stuck">, group: string): Words {
  const { partitions, offset, forMs, cause } = finding;
  const others = partitions === 1 ? "" : ` It is stuck in ${showCount(partitions)} partitions of that topic.`;
  const stuck = `${group} has members, but has not got past record ${offset} of ${namePlace(finding)}, for ${showElapsed(forMs)}.${others}`;
  const member = nameMember(finding);
  const warn = (seen: string, remedy: string): Words => ({ severity: "warning", message: `${stuck} ${seen}`.trimEnd(), remedy });
  switch (cause?.kind) {
    case "retries":
      return warn(
        `${member} has gone back to that record at least ${showCount(cause.count)} times.`,
        `Usually the consumer fails at that record, or at a service that it calls, and retries without a limit. Read its log. ${SKIP}`,
      );
    case "no-progress":
      return warn(
        `${member} has stopped fetching further records there.`,
        "Usually the consumer hangs, repeats a failing step, or has paused the partition. Read its log, and take a dump of its threads.",
      );
    case "no-fetch":
      return warn(
        `${member} has that partition, but no open connection of it has fetched there.`,
        "Usually the consumer has paused the partition, has stopped polling, or cannot reach the partition's leader. Read its log.",
      );
    case "no-commit":
      return warn(
        `${member} has fetched up to offset ${cause.fetchOffset}. The group used to commit within a minute.`,
        "Usually the processing hangs while the library fetches ahead, or the commits fail. Read the consumer's log.",
      );
    default:
      return warn("", "The consumer may hang, fail, or only commit seldom. Read its log before you change the group's offset.");
  }
}

function describeDeleted({ group, topic, records, hasGoneOn }: OfKind<"deleted">): Words {
  const message = `${countOf(records, "record")} of ${topic} ${records === 1 ? "was" : "were"} deleted before group ${quote(group)} had read them.`;
  const prevent = "Keep the topic's records for longer, or let the group read faster.";
  if (hasGoneOn) return { severity: "info", message: `${message} The group has gone on since.`, remedy: prevent };
  return { severity: "warning", message, remedy: `Reset the group to the beginning, or its consumers may skip to the end. ${prevent}` };
}

function describeShared({ clients = [], topic, unassigned }: OfKind<"shared">, group: string): Words {
  const [first = "one member", second = "another member"] = clients.map(nameClient);
  const remedy = "Give each application its own `group.id`. `weir group copy` gives a new group the offsets of this one.";
  if (unassigned > 0) {
    return {
      severity: "warning",
      message: `${group} has assigned ${countOf(unassigned, "partition")} of ${topic} to no member that reads it. Its ${first} subscribes to that topic, and its ${second} does not.`,
      remedy: `Usually two applications share a group id, and the assignor expects all members to subscribe to the same topics. ${remedy}`,
    };
  }
  const [seen, effect] =
    topic === undefined
      ? ["They subscribe to different topics.", "each start or stop of one rebalances the other"]
      : [`Both subscribe to ${topic}, and each of its records goes to only one member.`, "each gets only a part of the records, or none"];
  return {
    severity: "info",
    message: `${group} has members with unrelated names, ${first} and ${second}. ${seen}`,
    remedy: `If they are two applications, ${effect}. ${remedy}`,
  };
}

function describeTooLow(finding: OfKind<"commits-too-low">, group: string): Words {
  const { offset, count, forMs } = finding;
  const seen = `${group} has had a lag of 1 in ${namePlace(finding)}, for ${showElapsed(forMs)}. ${nameMember(finding)} has fetched the last record, ${offset}, and has committed the offset ${offset}.`;
  const rule = "A commit must name the next record to read, so commit the record's offset plus 1. Otherwise each restart repeats a record.";
  if (count > 1) {
    const message = `${seen} That has happened ${showCount(count)} times.`;
    return { severity: "info", message, remedy: `Usually the application commits one too low. ${rule}` };
  }
  const remedy = `Either the application commits one too low, or it has not finished that record. Its log shows which. ${rule}`;
  return { severity: "info", message: seen, remedy };
}

function describeNotCommitting(finding: OfKind<"not-committing">, group: string): Words {
  const { offset, fetchOffset, forMs } = finding;
  const committed = offset === null ? "has committed no offset" : `has stayed at offset ${offset} there`;
  return {
    severity: "info",
    message: `${nameMember(finding).replace(/^Its/, "The")} has fetched ${namePlace(finding)}, up to offset ${fetchOffset}. ${group} ${committed} for ${showElapsed(forMs)}.`,
    remedy:
      "That is normal for an application that commits very seldom, or keeps its offsets elsewhere. Otherwise check `enable.auto.commit` and its calls of commit, because a restart will repeat or skip these records.",
  };
}
