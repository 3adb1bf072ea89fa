/**
 * Explains UNKNOWN_MEMBER_ID. The request shows whether the client considered itself a member of the consumer group. The group's history
 * shows why a former member was removed.
 */
import type { RebalanceCause } from "../../protocol/groups/group-history.ts";
import type { OffsetCommitRequest } from "../../protocol/messages/offset-commit.ts";

const NOT_A_MEMBER = {
  reason: "the client commits without being a member of the group, and the group has members",
  remedy:
    "Usually it calls `assign()` with the `group.id` of another application. Give it its own `group.id`, or let it call `subscribe()`. A tool can change a group's offsets only while the group has no members.",
};

const NO_LONGER_A_MEMBER = {
  reason: "the group has no such member, usually because the member has left or was removed",
  remedy:
    "`weir group describe` shows why members have gone. After a poll timeout, lower `max.poll.records` or raise `max.poll.interval.ms`. After a session timeout, look for pauses of the process, or raise `session.timeout.ms`.",
};

/** The reason and the remedy for UNKNOWN_MEMBER_ID, for each way in which the coordinator saw the member leave its consumer group. */
const DEPARTURES: Partial<Record<RebalanceCause, typeof NOT_A_MEMBER>> = {
  replaced: {
    reason: "another process has joined with the same `group.instance.id`, and has replaced this member",
    remedy:
      "Give each running instance its own `group.instance.id`. To see the id, run `weir group describe`. If this process is being shut down, nothing needs to change.",
  },
  "session-timeout": {
    reason: "the member was removed, because it sent no heartbeat within its session timeout",
    remedy:
      "Look for pauses of the process or its network, or raise `session.timeout.ms`. KafkaJS sends no heartbeats while a handler runs.",
  },
  "poll-timeout": {
    reason: "the member has left the group, because `max.poll.interval.ms` had passed",
    remedy: "Lower `max.poll.records`, or raise `max.poll.interval.ms`.",
  },
  "rebalance-timeout": {
    reason: "the member was removed, because it did not take part in a rebalance in time",
    remedy: "Lower `max.poll.records`, or raise `max.poll.interval.ms`.",
  },
};

export interface MemberRequest {
  readonly apiName: string;
  readonly request: unknown;
  /** The connection has joined a group, or sent a heartbeat. */
  readonly hasBeenMember: boolean;
  /** Returns why a member has left its group or was removed, if the group's history still has it. */
  readonly findDeparture?: ((groupId: string, memberId: string) => RebalanceCause | undefined) | undefined;
}

/**
 * Explains UNKNOWN_MEMBER_ID: the client either never was a member of the group, or is no longer one. It never was if it commits offsets
 * without a generation, on a connection that has neither joined nor sent a heartbeat. Simpler tests would be wrong:
 * - The member id proves nothing. With the consumer protocol, librdkafka sends one even if it uses `assign()`. After a poll timeout, it
 *   sends its former generation without a member id.
 * - The generation alone proves nothing. After a poll timeout, a Java client on the consumer protocol sends no generation, although it was
 *   a member.
 */
export function explainUnknownMember({ apiName, request, hasBeenMember, findDeparture }: MemberRequest): typeof NOT_A_MEMBER {
  const { groupId, memberId } = request as { readonly groupId?: string; readonly memberId?: string };
  const cause = groupId === undefined || !memberId ? undefined : findDeparture?.(groupId, memberId);
  const hasNoGeneration = apiName === "OffsetCommit" && (request as OffsetCommitRequest).generationIdOrMemberEpoch < 0;
  return hasNoGeneration && !hasBeenMember ? NOT_A_MEMBER : ((cause && DEPARTURES[cause]) ?? NO_LONGER_A_MEMBER);
}
