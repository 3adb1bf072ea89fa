/**
 * The types through which a group's rebalance history sees groups and members, whatever their protocol. All times are from the monotonic
 * clock.
 */
import { cutText } from "../../base/text/cut-text.ts";
import type { RebalanceCause } from "../../protocol/groups/group-history.ts";
import type { EventMember } from "../../protocol/report-schemas.ts";
import type { ClientIdentity } from "../group-types.ts";

/** The longest text that the history keeps. The Java client truncates its reasons to this length too. */
export const MAX_TEXT_CHARS = 255;

/**
 * The join, assignment and commit times that the rebalance history tracks for one current member. The group stores this object with the
 * member, so it needs no memory limit of its own. A member that was loaded from __consumer_offsets has none.
 */
export interface Membership {
  readonly joinedMs: number;
  readonly connectionId: number | undefined;
  /** When the member's assignment last changed. */
  assignedMs: number;
  committedMs: number | undefined;
  /** The time of the member's second-to-last offset commit. */
  formerCommitMs: number | undefined;
}

export interface HistoryMember extends ClientIdentity {
  readonly memberId: string;
  readonly groupInstanceId?: string | undefined;
  readonly sessionTimeoutMs: number;
  /** The session timer, which is due one session timeout after the last heartbeat. */
  readonly session?: { readonly dueMs: number } | undefined;
  /** The member's rebalance timeout, for which consumers send their `max.poll.interval.ms`. It is undefined in a share group. */
  readonly rebalanceTimeoutMs: number | undefined;
  readonly membership?: Membership | undefined;
}

export interface AwaitedMember {
  readonly member: ClientIdentity & { readonly memberId: string };
  readonly forMs: number;
}

export interface HistoryGroup {
  readonly groupId: string;
  readonly protocolType: string | undefined;
  readonly size: number;
  isSubscribedTo(topic: string): boolean;
  /** Whether any current member joined before `timeMs`. */
  hasMemberBefore(timeMs: number): boolean;
  /** Returns a member that is alive, and that the rebalance waits for. */
  findAwaited(nowMs: number): AwaitedMember | undefined;
}

/** Something that begins a rebalance, or that happens during one. */
export interface Trigger {
  /**
   * The cause may be corrected to "poll-timeout" later. That happens if a member left or its session expired at about the time of its poll
   * timeout, and the same process then joins again.
   */
  cause: RebalanceCause;
  readonly member: EventMember | null;
  readonly reason: string | null;
}

export interface MemberTrigger extends Trigger {
  readonly member: EventMember;
}

export interface Departure extends MemberTrigger {
  /** When the member joined. For a member that was loaded from the log, it is when the group's history began. */
  readonly joinedMs: number;
  readonly leftMs: number;
  /** Some of the topics that the group subscribed to, and had committed offsets for, when the member departed. */
  readonly topics: readonly string[];
}

/** A member counts as alive for this long after a heartbeat. Clients send one every 3 to 5 s. */
const ALIVE_MS = 12_000;

export function sendsHeartbeats(
  { session, sessionTimeoutMs }: Pick<HistoryMember, "session" | "sessionTimeoutMs">,
  nowMs: number,
): boolean {
  return session !== undefined && nowMs - (session.dueMs - sessionTimeoutMs) <= ALIVE_MS;
}

export function toMemberFields({ memberId, clientId, clientHost }: AwaitedMember["member"]): EventMember {
  return { memberId: cutText(memberId, MAX_TEXT_CHARS), clientId: cutText(clientId, MAX_TEXT_CHARS), host: clientHost.replace(/^\//, "") };
}
