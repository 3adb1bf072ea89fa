/**
 * Builds the texts of the problems (findings) that brokers diagnose in a consumer group's offsets and members. Each has a message, which
 * says what was seen, and a remedy, which says what that usually means and what to do.
 */
import { showElapsed } from "../../../base/text/elapsed.ts";
import { gradeGroupFinding } from "../../../protocol/lag/finding-grades.ts";
import type { GroupClientFields, GroupFindingFields } from "../../../protocol/lag/lag-report.ts";
import type { Attention } from "../attention.ts";
import { countOf, quote, showCount } from "./finding-words.ts";

type OfKind<Kind> = Extract<GroupFindingFields, { readonly kind: Kind }>;
type Words = Pick<Attention, "message" | "remedy">;

const nameClient = ({ clientId }: GroupClientFields): string => `client ${quote(clientId)}`;
const nameMember = ({ clients: [first] = [] }: GroupFindingFields): string => (first ? `Its ${nameClient(first)}` : "Its consumer");
const namePlace = ({ topic, partition }: { readonly topic: string; readonly partition: number }): string =>
  `${topic}, partition ${partition}`;

export function describeGroupFinding(finding: GroupFindingFields): Attention {
  const topic = "topic" in finding && finding.topic !== undefined && { topic: finding.topic };
  const partition = "partition" in finding && { partition: finding.partition };
  const words = toWords(finding, `Group ${quote(finding.group)}`);
  return { ...gradeGroupFinding(finding), broker: null, group: finding.group, ...topic, ...partition, ...words };
}

function toWords(finding: GroupFindingFields, group: string): Words {
  switch (finding.kind) {
    case "rebalancing":
      return describeRebalancing(finding, group);
    case "stuck":
      return describeStuck(finding, group);
    case "deleted":
      return describeDeleted(finding);
    case "unassigned":
      return describeUnassigned(finding, group);
    case "commits-too-low":
      return describeTooLow(finding, group);
    case "not-committing":
      return describeNotCommitting(finding, group);
    case "began-at-end":
      return {
        message: `${group} had no offsets for ${finding.topic}, and began at its end ${showElapsed(finding.forMs)} ago. It has not read the ${countOf(finding.records, "record")} before that, and has received nothing since.`,
        remedy:
          "Most clients do that by default (`auto.offset.reset=latest`), and new records will arrive. To read the earlier ones, stop the consumers, move the group to the beginning with `weir group reset`, and set `auto.offset.reset=earliest`.",
      };
  }
}

/**
 * Returns up to two sentences for a message about a stuck group: how many of its partitions are stuck, and how quickly it used to commit
 * offsets.
 */
function describeStall({ partitions, usualMs }: OfKind<"stuck" | "rebalancing">): string {
  const others = partitions === 1 ? "" : ` Its offsets stand still in ${showCount(partitions)} partitions of that topic.`;
  // The message never states less than a minute for the group's usual time until a commit. The lag is only sampled, so a shorter time is
  // not known exactly.
  return usualMs === undefined ? others : `${others} It used to commit a record within ${showElapsed(Math.max(usualMs, 60_000))}.`;
}

function describeRebalancing(finding: OfKind<"rebalancing">, group: string): Words {
  const { restarts, offset, forMs, usualMs } = finding;
  const look = "The consumer's log shows why it ends, and `weir group describe` shows how each member has left.";
  return {
    message: `${group} has not got past record ${offset} of ${namePlace(finding)}, for ${showElapsed(forMs)}. ${nameMember(finding)} has joined and left at least ${restarts} times since.${describeStall(finding)}`,
    remedy: usualMs === undefined ? `That is normal for a job that commits nothing, or waits until a record is due. ${look}` : look,
  };
}

function describeStuck(finding: OfKind<"stuck">, group: string): Words {
  const { offset, forMs, usualMs } = finding;
  const [fetches, look] = describeFetches(finding);
  const normal = usualMs === undefined ? "That is normal for a long job, a retry topic or a sink that commits seldom. Otherwise" : "";
  return {
    message: `${group} has members, but has not got past record ${offset} of ${namePlace(finding)}, for ${showElapsed(forMs)}.${fetches}${describeStall(finding)}`,
    remedy: normal === "" ? `Read ${look}` : `${normal} read ${look}`,
  };
}

function describeFetches(finding: OfKind<"stuck">): [seen: string, look: string] {
  const [{ cause }, member] = [finding, nameMember(finding)];
  switch (cause?.kind) {
    case "retries":
      return [
        ` ${member} has gone back to that record at least ${showCount(cause.count)} times.`,
        "the consumer's log for what it retries.",
      ];
    case "no-progress":
      return [` ${member} has stopped fetching further records there.`, "the consumer's log, and take a dump of its threads."];
    case "no-fetch":
      return [
        ` ${member} has that partition, but no open connection of it has fetched there.`,
        "the consumer's log, and check that it reaches the partition's leader.",
      ];
    case "no-commit":
      return [
        ` ${member} has fetched up to offset ${cause.fetchOffset}. The group used to commit within a minute.`,
        "the consumer's log for failed commits.",
      ];
    default:
      return ["", "the consumer's log."];
  }
}

function describeDeleted({ group, topic, records, hasGoneOn, isBehind }: OfKind<"deleted">): Words {
  const message = `${countOf(records, "record")} of ${topic} ${records === 1 ? "was" : "were"} deleted before group ${quote(group)} had read them.`;
  const prevent = "Keep the topic's records for longer, or let the group read faster.";
  if (hasGoneOn) return { message: `${message} The group has gone on since.`, remedy: prevent };
  const reset = `Reset the group to the beginning, or its consumers may skip to the end. ${prevent}`;
  const normal = "That is normal for a group that has ended, or that commits later than it reads. The rest applies to any other group.";
  return { message, remedy: isBehind === false ? `${normal} ${reset}` : reset };
}

function describeUnassigned({ clients: [subscriber, other] = [], topic, partitions, forMs }: OfKind<"unassigned">, group: string): Words {
  const message = `${group} subscribes to ${topic}, but has assigned ${countOf(partitions, "partition")} of it to no member for ${showElapsed(forMs)}.`;
  if (subscriber === undefined || other === undefined) {
    const remedy =
      "Restart one consumer, so that the group rebalances. If that does not help, check that each member may describe the topic.";
    return { message, remedy };
  }
  return {
    message: `${message} Its ${nameClient(subscriber)} subscribes to that topic, and its ${nameClient(other)} does not.`,
    remedy:
      "Some assignors expect all members to subscribe to the same topics. Give each application its own `group.id`. `weir group copy` gives a new group the offsets of this one.",
  };
}

function describeTooLow(finding: OfKind<"commits-too-low">, group: string): Words {
  const { offset, count, forMs } = finding;
  const seen = `${group} has had a lag of 1 in ${namePlace(finding)}, for ${showElapsed(forMs)}. ${nameMember(finding)} has fetched the last record, ${offset}, and has committed the offset ${offset}.`;
  const rule = "A commit must name the next record to read, so commit the record's offset plus 1. Otherwise each restart repeats a record.";
  if (count > 1) {
    const message = `${seen} That has happened ${showCount(count)} times.`;
    return { message, remedy: `Usually the application commits one too low. ${rule}` };
  }
  const remedy = `Either the application commits one too low, or it has not finished that record. Its log shows which. ${rule}`;
  return { message: seen, remedy };
}

function describeNotCommitting(finding: OfKind<"not-committing">, group: string): Words {
  const { offset, fetchOffset, forMs } = finding;
  const committed = offset === null ? "has committed no offset" : `has stayed at offset ${offset} there`;
  return {
    message: `${nameMember(finding).replace(/^Its/, "The")} has fetched ${namePlace(finding)}, up to offset ${fetchOffset}. ${group} ${committed} for ${showElapsed(forMs)}.`,
    remedy:
      "That is normal for an application that commits very seldom, or keeps its offsets elsewhere. Otherwise check `enable.auto.commit` and its calls of commit, because a restart will repeat or skip these records.",
  };
}
