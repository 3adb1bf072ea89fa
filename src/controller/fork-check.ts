/** Checks whether a topic can be forked (cloned without copying data) at the requested offsets. It has no side effects. */

import type { TopicFork } from "../metadata/cluster-metadata.ts";
import { findForkLimit, type TopicState } from "../metadata/entities.ts";

interface ForkSources {
  getTopicOrHidden(topicId: string): TopicState | undefined;
}

export const TABLE_NAME_TAKEN = "Another topic has the name of the deleted topic's table. Set weir.table.name to another name.";

/** Returns the reason why the topic cannot be forked, or undefined if it can. */
export function findForkError(metadata: ForkSources, fork: TopicFork, partitionCount: number): string | undefined {
  const { sourceTopicId, endOffsets, isUncleaned = false } = fork;
  const source = metadata.getTopicOrHidden(sourceTopicId);
  if (fork.hiddenSource !== undefined) {
    if (source?.hidden === undefined) return "The deleted topic has just been undeleted or removed.";
  } else if (source === undefined || source.hidden !== undefined) return "The topic to fork has been deleted.";
  const { name, partitions } = source;
  if (partitionCount !== partitions.length || endOffsets.length !== partitions.length) {
    return `Topic ${name} has ${partitions.length} partitions, and so must its fork.`;
  }
  if (isUncleaned && partitions.every(({ uncleaned }) => uncleaned === undefined)) {
    return `Nothing can be restored. Topic ${name} was not compacted within replaced.object.retention.ms.`;
  }
  for (const [index, endOffset] of endOffsets.entries()) {
    const partition = partitions[index]!;
    const { logStartOffset, committedEndOffset } = partition;
    const forkLimit = findForkLimit(partition);
    const first = Math.max(logStartOffset, forkLimit);
    if (endOffset < first) {
      const why = forkLimit > logStartOffset ? "log compaction has removed records from it" : "its log begins there";
      return `Partition ${name}-${index} is no longer complete below offset ${first}, which is the first one where it can be forked: ${why}.`;
    }
    if (endOffset > committedEndOffset) return `Partition ${name}-${index} ends at offset ${committedEndOffset}, below ${endOffset}.`;
  }
  return undefined;
}
