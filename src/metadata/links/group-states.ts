/**
 * Tracks, for each topic, whether a cluster link still copies a consumer group's offsets from the source cluster. The state is kept by
 * topic id, so a topic that is deleted and created again begins without a state.
 *
 * - "copying": The link copies the group's offsets. This is the first state.
 * - "moved": The group consumes from this cluster. It can return to "copying".
 * - "resynced": The topic was replaced by a fresh copy of its source (a resync). Any state can change to this one, and "moved" can follow.
 */
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { LINKED_TOPICS } from "../topics/copied-topics.ts";
import { type GroupTopicState, type LinkedGroup, listLinkedTopics } from "./link-maps.ts";

/** Returns whether the cluster link still copies the group's offsets for the topic. */
export function isFollowed(state: GroupTopicState | undefined): boolean {
  return state === "copying" || state === "resynced";
}

export function getGroupState(source: ConfigSource, entry: LinkedGroup | undefined, topicId: string): GroupTopicState | undefined {
  if (entry?.topics !== undefined) return entry.topics[topicId];
  // This entry was written by release 0.1.3, which stores one state for the whole group instead of one for each topic. Its state "moved"
  // does not say which topics the group now consumes from this cluster. So return undefined for it. The caller must then look at the
  // group's committed offsets.
  if (entry?.state !== "copying" || LINKED_TOPICS.get(source, topicId)?.link !== entry.link) return undefined;
  return entry.mayRewind ? "resynced" : "copying";
}

/**
 * Returns, by topic id, whether a cluster link still copies a consumer group's offsets from the source cluster, or the group now consumes
 * from this one. Topics that are deleted or no longer mirrored are left out.
 */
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
 * Builds the metadata entry of a consumer group whose offsets a cluster link copies, from the group's state in each topic (`states`). The
 * entry also has an overall state. That is "moved" if the group now consumes any topic from this cluster, and "copying" otherwise. If
 * `states` is empty, the overall state is unchanged.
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
