/**
 * How cluster links affect groups and transactions. Each coordinator declares its question among its options, and `broker/` gives it the
 * function from here. The functions only read the metadata, so they exist before the services of links do.
 */
import type { GroupMirror } from "../group/group-gate.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import { isEarlyProducerId } from "../metadata/links/early-producer-ids.ts";
import { getGroupState, isFollowed } from "../metadata/links/group-states.ts";
import { LINKED_GROUPS } from "../metadata/links/link-maps.ts";

function findMirror(image: ImageView, groupId: string): GroupMirror | undefined {
  const entry = LINKED_GROUPS.get(image, groupId);
  return entry && { hasMoved: entry.state === "moved", isFollowed: (topicId) => isFollowed(getGroupState(image, entry, topicId)) };
}

export const LINK_EFFECTS = { findMirror, isRetiredProducerId: isEarlyProducerId } as const;
