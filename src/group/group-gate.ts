/** The check before a client may use a group that may still be active on the source of a cluster link. `link/groups/` implements it. */
import type { GroupError } from "./group-types.ts";

/** A JoinGroup that is held back gets its response after this time, so that its client does not retry more often. */
export const HELD_JOIN_MS = 1_000;

/**
 * How a request uses a group. "join" is JoinGroup, and "heartbeat" is the first heartbeat in a consumer, share or streams group. "member"
 * means that an existing member fetches or commits offsets, or changes its subscription. Such a request is checked too, because the member
 * may have been assigned another topic since it joined.
 */
export type GroupUse = "join" | "heartbeat" | "member" | "commit" | "administration";

/**
 * The topics that a request names. It is "any" if the request has a pattern, concerns the whole group, or does not come from a consumer.
 */
export type UsedTopics = readonly string[] | "any";

export interface GroupGate {
  /**
   * Returns undefined if the request may continue at once. Otherwise the request waits for the promise, and is rejected if that has an
   * error.
   */
  tryHold(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Promise<GroupError | undefined> | undefined;
}

/** Whether a group is in use at its coordinator. */
export interface GroupPresence {
  readonly hasMembers: boolean;
  /** True if the group has members or offsets, or is a share group. */
  readonly isUsed: boolean;
}
