/** The session and rebalance timers of group members, which move with their coordinator. */
import type { Timer } from "../../coordinator/timer-queue.ts";
import type { AnyGroup } from "../any-group.ts";

interface MovingTimers {
  readonly memberId: string;
  readonly session?: Timer | undefined;
  readonly rebalance?: Timer | undefined;
}

/** Yields the timers of each member of the group. A member without running timers has an entry too. */
export function* listMemberTimers(group: AnyGroup): Generator<MovingTimers, void> {
  if (group.kind !== "classic") {
    for (const { memberId } of group.members()) yield { memberId, ...group.timers.get(memberId) };
    return;
  }
  for (const { memberId, groupInstanceId, session, rejoin, answerJoin, answerSync } of group.roster.all()) {
    // A member that waits for a response sends no heartbeats, so it has no timers to move. A static member has no rebalance timer, because
    // only its session timeout removes it.
    if (answerJoin !== undefined || answerSync !== undefined) yield { memberId };
    else yield { memberId, session, rebalance: groupInstanceId === undefined ? (rejoin ?? group.joinTimer) : undefined };
  }
}

export function getSession(group: AnyGroup, memberId: string): Timer | undefined {
  return (group.kind === "classic" ? group.roster.get(memberId) : group.timers.get(memberId))?.session;
}

/**
 * Marks the members' timers as started by loading the group. Such timers are set to the full timeout, and are corrected when the previous
 * coordinator reports the time that was left.
 */
export function markLoaded(group: AnyGroup): void {
  for (const { session, rebalance } of listMemberTimers(group)) {
    if (session !== undefined) session.origin = "load";
    if (rebalance !== undefined && group.kind !== "classic") rebalance.origin = "load";
  }
}
