/**
 * Checks whether a member may commit or fetch a group's offsets. In a consumer group (KIP-848), the member epoch takes the place of a
 * classic group's generation. An older epoch is accepted for partitions that the member has owned since that epoch (KIP-1251).
 */
import type { ConsumerMember } from "../consumer/consumer-group-types.ts";
import type { CommitKind, Committer, GroupError, OffsetFetcher } from "../group-types.ts";

interface Members {
  readonly size: number;
  getMember(memberId: string): ConsumerMember | undefined;
}

/**
 * Returns an error if the client's member id or member epoch does not allow an offset commit. Whether an older epoch is acceptable for the
 * committed partitions is checked separately, by `findStaleOffset`.
 */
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

/**
 * Returns an error if the committer's epoch is too old for any of the partitions. The whole request is then rejected. Call it after
 * `findCommitError`.
 */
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
