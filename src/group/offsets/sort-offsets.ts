/** Splits an offset commit into the offsets to write, and those that are rejected because their metadata is too large. */
import type { CommittedOffset, GroupError, OffsetToCommit } from "../group-types.ts";

export interface SortedOffsets {
  /** For each offset of the request, the reason why it is rejected, or undefined. */
  readonly results: readonly (GroupError | undefined)[];
  readonly accepted: readonly OffsetToCommit[];
}

export function sortOffsets(offsets: readonly OffsetToCommit[], metadataMaxBytes: number): SortedOffsets {
  const results = offsets.map(({ metadata }) => (metadata.length > metadataMaxBytes ? "metadata-too-large" : undefined));
  const isAllAccepted = results.every((result) => result === undefined);
  return { results, accepted: isAllAccepted ? offsets : offsets.filter((_, index) => results[index] === undefined) };
}

/** Merges the errors of a commit's rejected offsets with the `results` of the others, in the order of the request. */
export function addRejected(results: GroupError | SortedOffsets["results"], rejected: SortedOffsets["results"]): SortedOffsets["results"] {
  let next = 0;
  return rejected.map((error) => error ?? (typeof results === "string" ? results : results[next++]));
}

export function toCommitted(accepted: OffsetToCommit, commitTimestampMs: number, expireTimestampMs?: bigint): CommittedOffset {
  const { topicId, offset, leaderEpoch, metadata } = accepted;
  return { topicId, offset, leaderEpoch, metadata, commitTimestampMs, expireTimestampMs };
}
