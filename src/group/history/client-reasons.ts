/** Reads the reason that a client sends with JoinGroup or LeaveGroup (KIP-800), and recognizes a poll timeout without one. */
import { cutText } from "../../base/text/cut-text.ts";
import { type HistoryMember, MAX_TEXT_CHARS } from "./history-types.ts";

/** The Java client sends one of these reasons with every first join (KIP-394). */
const MEMBER_ID_REQUIRED = /^need to re-join with the given member-id|MemberIdRequiredException/;
const POLL_TIMEOUT = /poll timeout|max\.poll\.interval/i;

/**
 * The tolerance for recognizing a poll timeout from its timing. A member is expected to drop out `max.poll.interval.ms` after its last
 * offset commit, and may do so this much earlier. That is because an automatic commit can come up to `auto.commit.interval.ms`, by default
 * 5 s, after the last poll.
 */
const EARLY_MS = 6_000;
/**
 * The tolerance for recognizing a poll timeout from its timing. A member may drop out this much later than `max.poll.interval.ms` after its
 * join, assignment or last offset commit. It needs some seconds from its assignment to its first records, and then to notice the timeout.
 */
const LATE_MS = 10_000;
/** The default time between two heartbeats of the consumer protocol. The classic protocol's default is shorter. */
const HEARTBEAT_MS = 5_000;
/**
 * An offset commit that comes within this time before a member leaves is ignored when a poll timeout is recognized. It is probably the
 * commit for the records whose processing took too long. So the time since the last poll is estimated from the commit before it.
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
 * At a poll timeout most clients leave the group. A static member only stops its heartbeats. So does librdkafka in the consumer protocol,
 * which then leaves at its next poll, unless its session has ended before.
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
