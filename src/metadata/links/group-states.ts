/**
 * The state, in each of its topics, of a consumer group whose offsets a cluster link copies. It is kept by topic id, so a topic that is
 * created again or resynced begins without one.
 *
 *     none --> copying <--> moved          a resync: any --> resynced --> moved
 */
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { type GroupTopicState, LINKED_TOPICS, type LinkedGroup, listLinkedTopics } from "./link-maps.ts";

/** The link still writes the group's offsets of the topic. */
export function isFollowed(state: GroupTopicState | undefined): boolean {
  return state === "copying" || state === "resynced";
}

export function getGroupState(source: ConfigSource, entry: LinkedGroup | undefined, topicId: string): GroupTopicState | undefined {
  if (entry?.topics !== undefined) return entry.topics[topicId];
  // Release 0.1.3 has one state for all topics of the link. Which of them a moved group reads, only its offsets show.
  if (entry?.state !== "copying" || LINKED_TOPICS.get(source, topicId)?.link !== entry.link) return undefined;
  return entry.mayRewind ? "resynced" : "copying";
}

/** By topic id, without topics that are deleted or no longer linked. */
export function listGroupStates(source: ResourceSource, entry: LinkedGroup | undefined): Map<string, GroupTopicState> {
  if (entry === undefined) return new Map();
  const topicIds = entry.topics === undefined ? [...listLinkedTopics(source, entry.link).keys()] : Object.keys(entry.topics);
  return new Map(
    topicIds.flatMap((topicId) => {
      const state = getGroupState(source, entry, topicId);
      return state === undefined || LINKED_TOPICS.get(source, topicId) === undefined ? [] : [[topicId, state] as const];
    }),
  );
}

/** The entry with these states. Without any, it keeps its own. */
export function withGroupStates({ link, state, revision }: LinkedGroup, states: ReadonlyMap<string, GroupTopicState>): LinkedGroup {
  const all = new Set(states.values());
  return {
    link,
    state: all.has("moved") ? "moved" : all.size > 0 ? "copying" : state,
    ...(revision !== undefined && { revision }),
    ...(all.has("resynced") && { mayRewind: true }),
    topics: Object.fromEntries(states),
  };
}
