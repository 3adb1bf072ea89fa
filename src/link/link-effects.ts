/**
 * How cluster links affect groups, transactions and retention. Each of those declares its question among its options, and `broker/` gives
 * it the function from here. The functions only read the metadata, so they exist before the services of links do.
 */
import type { GroupMirror } from "../group/group-gate.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import { isEarlyProducerId } from "../metadata/links/early-producer-ids.ts";
import { getGroupState, isFollowed } from "../metadata/links/group-states.ts";
import { findCopy, LINKED_GROUPS, LINKED_TOPICS } from "../metadata/links/link-maps.ts";

function findMirror(image: ImageView, groupId: string): GroupMirror | undefined {
  const entry = LINKED_GROUPS.get(image, groupId);
  return entry && { hasMoved: entry.state === "moved", isFollowed: (topicId) => isFollowed(getGroupState(image, entry, topicId)) };
}

/**
 * A large jump in offsets normally means a lost WAL. But a cluster link's mirror topic can also get such jumps from its source cluster, or
 * from a failover of the link. Such a jump may be uploaded only after the topic has stopped being a mirror. So a topic also counts if it
 * was a mirror in the previous metadata.
 */
function hasHarmlessGaps(image: ImageView, before: ImageView, topicId: string): boolean {
  const entry = LINKED_TOPICS.get(image, topicId) ?? LINKED_TOPICS.get(before, topicId);
  return entry !== undefined && entry.hasLostWal !== true;
}

function isCopy(image: ImageView, topicId: string): boolean {
  return findCopy(image, topicId) !== undefined;
}

export const LINK_EFFECTS = { findMirror, isRetiredProducerId: isEarlyProducerId, hasHarmlessGaps, isCopy } as const;
