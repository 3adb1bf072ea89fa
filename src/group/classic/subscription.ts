/** The topics that the members of a classic consumer group subscribe to. */
import { isSameList } from "../../base/collections/lists.ts";
import { readSubscribedTopics } from "../../protocol/consumer-protocol.ts";
import type { MemberProtocol } from "../group-types.ts";
import type { GroupView } from "./group-host.ts";
import { type Member, metadataOf } from "./group-roster.ts";

export const CONSUMER_PROTOCOL_TYPE = "consumer";
const NO_TOPICS: ReadonlySet<string> = new Set();

/**
 * Returns the topics that any member subscribes to. It is undefined if the group is no consumer group, or if a subscription cannot be read.
 */
export function readGroupTopics({ protocolType, protocolName, roster }: GroupView): ReadonlySet<string> | undefined {
  if (protocolType !== CONSUMER_PROTOCOL_TYPE) return undefined;
  if (roster.size === 0) return NO_TOPICS;
  const topics = new Set<string>();
  for (const member of roster.all()) {
    const subscribed = readSubscribedTopics(metadataOf(member, protocolName));
    if (subscribed === undefined) return undefined;
    for (const topic of subscribed) topics.add(topic);
  }
  return topics;
}

/**
 * Whether a consumer rejoins with other topics than before. Comparing the metadata bytes would not do, because they also list the
 * partitions that the consumer owns.
 */
export function hasOtherTopics(member: Member, protocols: readonly MemberProtocol[]): boolean {
  const listTopics = ([first]: readonly MemberProtocol[]): string[] => [...((first && readSubscribedTopics(first.metadata)) ?? [])].sort();
  return !isSameList(listTopics(member.protocols), listTopics(protocols));
}
