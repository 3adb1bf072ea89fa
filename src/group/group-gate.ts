/** The check before a client may use a group that may still be active on the source of a cluster link. `link/groups/` implements it. */
import type { GroupError } from "./group-types.ts";

/** A held join is answered after this time, so that its client does not ask more often. */
export const HELD_JOIN_MS = 1_000;

/**
 * "join" is JoinGroup, and "heartbeat" the first heartbeat of the newer protocols. "member": a member fetches or commits offsets, or changes
 * its subscription. It may have got a further topic since it joined.
 */
export type GroupUse = "join" | "heartbeat" | "member" | "commit" | "administration";

/** The topics that a request names. "any": it has a pattern, concerns the whole group, or comes from no consumer. */
export type UsedTopics = readonly string[] | "any";

export interface GroupGate {
  /** Undefined: the request goes on at once. Otherwise it waits, and is refused with the error if there is one. */
  tryHold(groupId: string, use: GroupUse, listTopics: () => UsedTopics): Promise<GroupError | undefined> | undefined;
}

/** What a coordinator has of a group. */
export interface GroupPresence {
  readonly hasMembers: boolean;
  /** It has members, offsets or the state of a share group. */
  readonly isUsed: boolean;
}
