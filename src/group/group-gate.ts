/**
 * A cluster link mirrors groups from a source cluster. This interface holds back requests for such a group while it may still be active on
 * the source, so that it does not consume on both clusters. `link/groups/` implements it.
 */
import type { ImageView } from "../metadata/cluster-metadata.ts";
import type { GroupError } from "./group-types.ts";

/**
 * While a cluster link still mirrors a group from its source cluster, a member's request such as JoinGroup is held for up to this long. If
 * the group has not moved here by then, the request is rejected. Holding it limits how often the client retries.
 */
export const HELD_JOIN_MS = 1_000;

/**
 * How a request uses a group that a cluster link may be mirroring.
 * - "join": JoinGroup.
 * - "heartbeat": the first heartbeat in a consumer, share or streams group.
 * - "member": an existing member fetches or commits offsets, or changes its subscription. That is checked too, because the member may have
 *   been assigned another topic since it joined.
 * - "commit": a client that is not a member commits offsets.
 * - "administration": an admin request, such as deleting the group or its offsets.
 */
export type GroupUse = "join" | "heartbeat" | "member" | "commit" | "administration";

/**
 * The topics that a request names. It is "any" if the request subscribes by pattern, concerns the whole group, or does not come from a
 * consumer.
 */
export type UsedTopics = readonly string[] | "any";

export interface GroupGate {
  /**
   * Returns undefined if the request may continue at once. Otherwise it returns a promise that the request must wait for. If the promise
   * resolves with an error, the request fails with that error.
   */
  tryHold(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Promise<GroupError | undefined> | undefined;
}

/** The state of a group whose offsets a cluster link mirrors or has mirrored. */
export interface GroupMirror {
  /** True if the group now consumes at least one topic in this cluster. */
  readonly hasMoved: boolean;
  /** Returns whether the link still mirrors the group's offsets for this topic. */
  isFollowed(topicId: string): boolean;
}

/** Returns undefined for a group that no cluster link has mirrored. */
export type FindMirror = (image: ImageView, groupId: string) => GroupMirror | undefined;

/** Whether a group is in use at its coordinator. */
export interface GroupPresence {
  readonly hasMembers: boolean;
  /** True if the group has members or offsets, or is a share group. */
  readonly isUsed: boolean;
}
