/** Splits an offset commit into the offsets to write, and those that are rejected because their metadata is too large. */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { CommittedOffset, GroupError, OffsetToCommit } from "../group-types.ts";

export interface SortedOffsets {
  /** For each offset of the request, the reason why it is rejected, or undefined. */
  readonly results: readonly (GroupError | undefined)[];
  readonly commits: readonly (readonly [TopicPartition, CommittedOffset])[];
}

export function sortOffsets(
  offsets: readonly OffsetToCommit[],
  metadataMaxBytes: number,
  { commitTimestampMs, expireTimestampMs }: Pick<CommittedOffset, "commitTimestampMs" | "expireTimestampMs">,
): SortedOffsets {
  const results: (GroupError | undefined)[] = [];
  const commits: [TopicPartition, CommittedOffset][] = [];
  for (const { topic, partition, topicId, offset, leaderEpoch, metadata } of offsets) {
    const isTooLarge = metadata.length > metadataMaxBytes;
    results.push(isTooLarge ? "metadata-too-large" : undefined);
    if (isTooLarge) continue;
    commits.push([
      { topic, partition },
      { topicId, offset, leaderEpoch, metadata, commitTimestampMs, expireTimestampMs },
    ]);
  }
  return { results, commits };
}
