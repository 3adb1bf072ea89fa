/** Explains UNKNOWN_MEMBER_ID. The request shows whether the client considered itself a group member. */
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

interface Commit {
  readonly apiName: string;
  readonly request: unknown;
  readonly hasBeenMember: boolean;
}

/**
 * The member id does not distinguish a non-member from a former member. With `assign()`, librdkafka sends one in the consumer protocol.
 * After a poll timeout, it sends its former generation without one. Java's consumer protocol then sends no generation either, but its
 * connection has sent heartbeats.
 */
export function explainUnknownMember({ apiName, request, hasBeenMember }: Commit): typeof NOT_A_MEMBER {
  const hasNoGeneration = apiName === "OffsetCommit" && (request as OffsetCommitRequest).generationIdOrMemberEpoch < 0;
  return hasNoGeneration && !hasBeenMember ? NOT_A_MEMBER : NO_LONGER_A_MEMBER;
}
