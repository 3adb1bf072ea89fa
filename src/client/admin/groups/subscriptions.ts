/** Compares the topics that a group's members subscribe to with the partitions that they are assigned. */

import { ignoreTrouble } from "../../../base/trouble.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import type { GroupSubscription } from "../result-schemas.ts";
import type { GroupView, MemberView } from "./group-view.ts";

const ABSENT: readonly number[] = [ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, ErrorCodes.INVALID_TOPIC_EXCEPTION];

/**
 * Returns the topics that a member subscribes to. For a regex subscription it includes the member's assigned topics, because the
 * coordinator assigns only topics that match.
 */
function listSubscribed({ subscribed, pattern, assigned }: MemberView): Set<string> {
  return new Set([...(subscribed ?? []), ...(pattern === null ? [] : assigned.map(({ topic }) => topic))]);
}

/** The topics that the group's members subscribe to or are assigned. */
export function listMemberTopics({ members, inputTopics = [] }: GroupView): Set<string> {
  return new Set([
    ...inputTopics,
    ...members.flatMap(({ subscribed, assigned }) => [...(subscribed ?? []), ...assigned.map(({ topic }) => topic)]),
  ]);
}

/**
 * Returns, for each topic of a group, how many members subscribe to it and how many of its partitions are assigned. Topics with a problem
 * come first. Returns null if the members' subscriptions are unknown, as in a classic group that is rebalancing.
 */
export async function readSubscriptions(client: KafkaClient, group: GroupView): Promise<GroupSubscription[] | null> {
  if (group.members.some(({ subscribed }) => subscribed === null)) return null;
  const names = [...listMemberTopics(group)];
  const topics = names.length === 0 ? [] : ((await client.metadata(names).catch(ignoreTrouble))?.topics ?? []);
  const known = topics.filter(({ errorCode }) => errorCode === ErrorCodes.NONE || ABSENT.includes(errorCode));
  return compareSubscriptions(group, new Map(known.map(({ name, partitions }) => [name ?? "", partitions.length])));
}

export function compareSubscriptions(
  { state, members }: Pick<GroupView, "state" | "members">,
  partitionCounts: ReadonlyMap<string, number>,
): GroupSubscription[] {
  const topics = new Map<string, { readonly clients: string[]; readonly read: Set<number>; readonly unread: Set<number> }>();
  const getTopic = (topic: string) => topics.getOrInsertComputed(topic, () => ({ clients: [], read: new Set(), unread: new Set() }));
  for (const member of members) {
    const subscribed = listSubscribed(member);
    for (const topic of subscribed) getTopic(topic).clients.push(member.client);
    for (const { topic, partition } of member.assigned) getTopic(topic)[subscribed.has(topic) ? "read" : "unread"].add(partition);
  }
  return Array.from(topics, ([topic, { clients, read, unread }]): GroupSubscription => {
    const counts = { partitions: partitionCounts.get(topic) ?? null, assigned: read.size, misassigned: unread.difference(read).size };
    const facts = { topic, subscribers: clients.length, client: clients[0] ?? null, ...counts };
    return { ...facts, problem: state === "Stable" ? findProblem(facts, members.length) : null };
  }).sort((left, right) => Number(left.problem === null) - Number(right.problem === null) || (left.topic < right.topic ? -1 : 1));
}

function findProblem(
  { topic, subscribers, client, partitions, assigned, misassigned }: Omit<GroupSubscription, "problem">,
  members: number,
): string | null {
  if (subscribers === 0 || partitions === null || (partitions > 0 && assigned >= partitions)) return null;
  const who =
    subscribers === members
      ? "The group subscribes"
      : `${subscribers} of ${members} members (client ${JSON.stringify(client)}) ${subscribers === 1 ? "subscribes" : "subscribe"}`;
  if (partitions === 0) return `${who} to ${topic}, which does not exist.`;
  const places = [
    [partitions - assigned - misassigned, "no member"],
    [misassigned, "a member that does not subscribe to it"],
  ] as const;
  const facts = places
    .filter(([count]) => count > 0)
    .map(([count, place]) => `${count} ${count === 1 ? "is" : "are"} assigned to ${place}`);
  return `${who} to ${topic}. Of its ${partitions === 1 ? "1 partition" : `${partitions} partitions`}, ${facts.join(", and ")}.`;
}
