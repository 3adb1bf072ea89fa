/**
 * Tracks, for each topic, whether a cluster link still copies a consumer group's offsets. The state is kept by topic id, so a topic that is
 * created again begins without one.
 *
 * A group is first "copying", and becomes "moved" when it consumes from this cluster. It can return to "copying". A resync, which replaces
 * the topic by a fresh copy of the source, turns any state into "resynced". From there the group can become "moved".
 */
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { type GroupTopicState, LINKED_TOPICS, type LinkedGroup, listLinkedTopics } from "./link-maps.ts";

/** Returns whether the cluster link still copies the group's offsets for the topic. */
export function isFollowed(state: GroupTopicState | undefined): boolean {
  return state === "copying" || state === "resynced";
}

export function getGroupState(source: ConfigSource, entry: LinkedGroup | undefined, topicId: string): GroupTopicState | undefined {
  if (entry?.topics !== undefined) return entry.topics[topicId];
  // An entry of release 0.1.3 has one state for all topics of the link. If that state is "moved", the entry does not say in which topics,
  // and only the group's offsets show it.
  if (entry?.state !== "copying" || LINKED_TOPICS.get(source, topicId)?.link !== entry.link) return undefined;
  return entry.mayRewind ? "resynced" : "copying";
}

/** Returns a linked group's state in each topic, by topic id. Topics that are deleted or no longer linked are left out. */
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

/**
 * Returns a linked group's entry with these per-topic states, and derives the overall state from them. If there are none, the overall state
 * stays as it was.
 */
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
