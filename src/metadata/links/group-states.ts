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
  // Release 0.1.3 stores one state of a consumer group for all topics of the cluster link. If that state is "moved", only the group's
  // offsets show in which topics it has moved to this cluster.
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
 * Returns the stored state of a consumer group that a cluster link copies, with `states` as its state in each topic. The group as a whole
 * is "moved" if it has moved to this cluster in any topic. If `states` is empty, the state of the whole group stays as it was.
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
