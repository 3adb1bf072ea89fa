/** The session and rebalance timers of group members, which move with their coordinator. */
import type { Timer } from "../../coordinator/timer-queue.ts";
import type { AnyGroup } from "../any-group.ts";

interface MovingTimers {
  readonly memberId: string;
  readonly session?: Timer | undefined;
  readonly rebalance?: Timer | undefined;
}

/** Yields an entry for every member. */
export function* listMemberTimers(group: AnyGroup): Generator<MovingTimers, void> {
  if (group.kind !== "classic") {
    for (const { memberId } of group.members()) yield { memberId, ...group.timers.get(memberId) };
    return;
  }
  for (const { memberId, groupInstanceId, session, rejoin, answerJoin, answerSync } of group.roster.all()) {
    // A member that waits for an answer sends no heartbeats. A static member is removed only by its session.
    if (answerJoin !== undefined || answerSync !== undefined) yield { memberId };
    else yield { memberId, session, rebalance: groupInstanceId === undefined ? (rejoin ?? group.joinTimer) : undefined };
  }
}

export function getSession(group: AnyGroup, memberId: string): Timer | undefined {
  return (group.kind === "classic" ? group.roster.get(memberId) : group.timers.get(memberId))?.session;
}

/** Marks the timers as started by a load. They run for their full timeout, because the remaining time is not known yet. */
export function markLoaded(group: AnyGroup): void {
  for (const { session, rebalance } of listMemberTimers(group)) {
    if (session !== undefined) session.origin = "load";
    if (rebalance !== undefined && group.kind !== "classic") rebalance.origin = "load";
  }
}
