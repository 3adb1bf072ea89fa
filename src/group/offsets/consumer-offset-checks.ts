/**
 * Checks whether a member may commit or fetch a group's offsets. In a consumer group (KIP-848) a member's epoch stands where a classic
 * group has its generation; an older epoch is taken for partitions that the member has had since then (KIP-1251).
 */
import type { ConsumerMember } from "../consumer/consumer-group-types.ts";
import type { CommitKind, Committer, GroupError, OffsetFetcher } from "../group-types.ts";

interface Members {
  readonly size: number;
  getMember(memberId: string): ConsumerMember | undefined;
}

/** By who commits; `findStaleOffset` looks at what is committed. */
export function findCommitError(group: Members, committer: Committer, kind: CommitKind): GroupError | undefined {
  const { memberId, groupInstanceId, generation } = committer;
  if (generation < 0 && group.size === 0) return undefined;
  if (kind.isTransactional && generation === -1 && memberId === "" && groupInstanceId === undefined) return undefined;
  const member = group.getMember(memberId);
  if (member === undefined) return "unknown-member";
  const isClassic = member.subscription.classic !== undefined;
  if (!kind.isTransactional && !isClassic && !kind.isNewClient) return "unsupported-version";
  return generation > member.progress.epoch ? staleness(member) : undefined;
}

/** The first that is too old for its partition, by a member that `findCommitError` has let pass: then none of the request's is taken. */
export function findStaleOffset(
  group: Members,
  { memberId, generation }: Committer,
  offsets: Iterable<{ readonly topicId: string; readonly partition: number }>,
): GroupError | undefined {
  const member = group.getMember(memberId);
  if (member === undefined || generation === member.progress.epoch) return undefined;
  const { assigned, pendingRevocation } = member.progress;
  for (const { topicId, partition } of offsets) {
    const givenAt = assigned.get(topicId)?.get(partition) ?? pendingRevocation.get(topicId)?.get(partition);
    if (givenAt === undefined || generation < givenAt) return staleness(member);
  }
  return undefined;
}

export function findFetchError(group: Members, { memberId, memberEpoch }: OffsetFetcher): GroupError | undefined {
  const member = group.getMember(memberId);
  if (member === undefined) return "unknown-member";
  return memberEpoch === member.progress.epoch ? undefined : staleness(member);
}

function staleness({ subscription }: ConsumerMember): GroupError {
  return subscription.classic === undefined ? "stale-member-epoch" : "illegal-generation";
}
