/** The topics that the members of a classic consumer group subscribe to. */
import { readSubscribedTopics } from "../../protocol/consumer-protocol.ts";
import type { GroupView } from "./group-host.ts";
import { metadataOf } from "./group-roster.ts";

export const CONSUMER_PROTOCOL_TYPE = "consumer";

/** What all members of a group subscribe to; undefined when it is not a consumer group or that is not known. */
export function readGroupTopics({ protocolType, protocolName, roster }: GroupView): ReadonlySet<string> | undefined {
  if (protocolType !== CONSUMER_PROTOCOL_TYPE) return undefined;
  const topics = new Set<string>();
  for (const member of roster.all()) {
    const subscribed = readSubscribedTopics(metadataOf(member, protocolName));
    if (subscribed === undefined) return undefined;
    for (const topic of subscribed) topics.add(topic);
  }
  return topics;
}
