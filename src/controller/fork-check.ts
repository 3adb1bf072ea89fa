/** Whether a topic can be forked where it is asked for. Pure. */
import { FORMAT_FEATURE, MERGE_FORMAT, UNCLEANED_FORMAT } from "../metadata/cluster-format.ts";
import type { TopicFork } from "../metadata/cluster-metadata.ts";
import { findForkLimit, type TopicState } from "../metadata/entities.ts";

interface ForkSources {
  readonly formatLevel: number;
  getTopic(topicId: string): TopicState | undefined;
}

const NOTHING_IS_KEPT = `Nothing can be restored. What log compaction removes is kept only after the cluster's format is raised: weir features upgrade ${FORMAT_FEATURE}=${UNCLEANED_FORMAT}; earlier releases cannot open the cluster afterwards.`;

/** undefined: it can. */
export function findForkError(metadata: ForkSources, fork: TopicFork, partitionCount: number): string | undefined {
  const { sourceTopicId, endOffsets, isUncleaned = false } = fork;
  if (isUncleaned && metadata.formatLevel < UNCLEANED_FORMAT) return NOTHING_IS_KEPT;
  if (metadata.formatLevel < MERGE_FORMAT) {
    return `Topics can be forked once the cluster's format is raised: weir features upgrade ${FORMAT_FEATURE}=${MERGE_FORMAT}; earlier releases cannot open the cluster afterwards.`;
  }
  const source = metadata.getTopic(sourceTopicId);
  if (source === undefined) return "The topic to fork has been deleted.";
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
