/**
 * Reads the reason that a client sends with JoinGroup or LeaveGroup (KIP-800). If a client sends no reason, a poll timeout is recognized
 * from its timing.
 */
import { cutText } from "../../base/text/cut-text.ts";
import { type HistoryMember, MAX_TEXT_CHARS } from "./history-types.ts";

/** The Java client sends one of these reasons with every first join (KIP-394). */
const MEMBER_ID_REQUIRED = /^need to re-join with the given member-id|MemberIdRequiredException/;
const POLL_TIMEOUT = /poll timeout|max\.poll\.interval/i;

/**
 * A poll timeout is recognized by its timing: the member drops out `max.poll.interval.ms` after its last offset commit. This is how much
 * earlier it may drop out and still count. An automatic commit can come up to `auto.commit.interval.ms` (5 s by default) after the last
 * poll.
 */
const EARLY_MS = 6_000;
/**
 * A poll timeout is recognized by its timing: the member drops out `max.poll.interval.ms` after its join, assignment or last offset commit.
 * This is how much later it may drop out and still count. A member needs some seconds to get its first records after an assignment, and
 * some more to notice the timeout.
 */
const LATE_MS = 10_000;
/** The default time between two heartbeats of the consumer protocol. The classic protocol's default is shorter. */
const HEARTBEAT_MS = 5_000;
/**
 * To recognize a poll timeout, the time of a member's last poll is estimated from its last offset commit. A commit within this time before
 * the member leaves is skipped, and the one before it is used. Such a late commit is probably for the records whose processing took too
 * long.
 */
const FINAL_COMMIT_MS = 500;

/**
 * Returns the reason that a client has sent with JoinGroup or LeaveGroup (KIP-800), truncated. Returns null if it is empty, or is the
 * routine reason that the Java client sends with every first join.
 */
export function readReason(sent: string | undefined): string | null {
  const reason = cutText(sent ?? "", MAX_TEXT_CHARS);
  return reason === "" || MEMBER_ID_REQUIRED.test(reason) ? null : reason;
}

export const namesPollTimeout = (reason: string | null): boolean => reason !== null && POLL_TIMEOUT.test(reason);

/**
 * Returns whether a member's departure looks like a poll timeout. It does if the member fell silent about `max.poll.interval.ms` after its
 * join, assignment or last offset commit. A much later departure proves nothing, because a consumer that gets no records polls without
 * committing.
 *
 * At a poll timeout most clients leave the group, but a static member only stops its heartbeats. With the consumer protocol, librdkafka
 * also stops its heartbeats. It then leaves at its next poll, if its session has not expired by then.
 */
export function isAtPollTimeout(member: HistoryMember, hasLeft: boolean, nowMs: number): boolean {
  const { membership, rebalanceTimeoutMs, sessionTimeoutMs, session } = member;
  if (membership === undefined || rebalanceTimeoutMs === undefined) return false;
  const heardMs = session === undefined ? nowMs : Math.min(nowMs, session.dueMs - sessionTimeoutMs);
  const silentByMs = hasLeft ? nowMs : heardMs + HEARTBEAT_MS;
  const isDue = (sinceMs: number, earlyMs: number): boolean =>
    silentByMs - sinceMs >= rebalanceTimeoutMs - Math.min(earlyMs, rebalanceTimeoutMs / 2) &&
    heardMs - sinceMs <= rebalanceTimeoutMs + LATE_MS;
  const { joinedMs, assignedMs, formerCommitMs } = membership;
  const isFinalCommit = membership.committedMs !== undefined && silentByMs - membership.committedMs < FINAL_COMMIT_MS;
  const committedMs = isFinalCommit ? formerCommitMs : membership.committedMs;
  if (committedMs !== undefined && isDue(committedMs, EARLY_MS)) return true;
  const hasWorkedOn = committedMs !== undefined && committedMs > assignedMs + EARLY_MS;
  return !hasWorkedOn && (isDue(joinedMs, 0) || isDue(assignedMs, 0));
}
