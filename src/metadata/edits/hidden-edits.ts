/**
 * Applies the metadata records that create a hidden fork, which is an invisible copy of a topic that is kept for undeletion. Two other
 * record types are applied elsewhere: "topic-deleted" removes the copy, and "topic-forked" creates the undeleted topic from it.
 */

import { assert } from "../../base/assert.ts";
import { addCount } from "../counts.ts";
import type { PartitionState } from "../entities.ts";
import { resolveTopic } from "../entities.ts";
import { RangeRun } from "../range-run.ts";
import type { MetadataRecord, RecordBodies } from "../records.ts";
import { withSteps } from "../uncleaned.ts";
import { toSettings } from "../undelete/topic-retention.ts";
import type { CompactionEdits } from "./compaction-edits.ts";
import type { ObjectEdits } from "./object-edits.ts";
import { forkFrom } from "./topic-fork.ts";
import type { TopicMap } from "./topic-map.ts";

export interface HiddenEditParts {
  readonly topics: TopicMap;
  readonly objects: ObjectEdits;
  readonly compaction: CompactionEdits;
  /** Maps a WAL id to the number of partitions whose leader writes to that WAL. */
  readonly partitionCounts: Map<string, number>;
}

type HiddenRecord = Extract<MetadataRecord, { readonly type: "topic-hidden" | "hidden-forked" | "retention-noted" }>;

export function applyHiddenRecord(parts: HiddenEditParts, record: HiddenRecord, nextObjectNumber: number): void {
  if (record.type === "topic-hidden") hideTopic(parts, record);
  else if (record.type === "hidden-forked") forkHidden(parts, record, nextObjectNumber);
  else parts.topics.set({ ...parts.topics.require(record.topicId), retention: record.retention });
}

/**
 * Deletes a topic for clients, but keeps it for undeletion. The topic keeps its id and its offset ranges, so the reference counts of their
 * objects do not change.
 */
function hideTopic({ topics, compaction, partitionCounts }: HiddenEditParts, { topicId, hidden }: RecordBodies["topic-hidden"]): void {
  const topic = topics.get(topicId);
  assert(topic !== undefined, "no topic to hide", topicId);
  for (const [index, partition] of topic.partitions.entries()) {
    const kept = toCommitted(partition);
    addCount(partitionCounts, partition.ownerWalId, -1);
    compaction.remove(topicId, index, partition);
    compaction.addForked(topicId, index, kept);
    topics.setPartition(topicId, index, kept);
  }
  topics.hide(topicId, hidden);
}

/**
 * Makes a hidden clone of a topic whose retention is being shortened. The clone keeps the earlier, longer retention, so an operator can
 * still bring back the records that the shorter retention deletes.
 */
function forkHidden(
  { topics, objects, compaction }: HiddenEditParts,
  { topicId, sourceTopicId, hidden }: RecordBodies["hidden-forked"],
  nextObjectNumber: number,
): void {
  const source = topics.get(sourceTopicId);
  assert(source?.retention !== undefined, "no topic with a noted retention", sourceTopicId);
  const { name, replicationFactor, isInternal } = source;
  const kept = source.partitions.map(toCommitted);
  const configs = new Map([...source.configs, ...toSettings(source.retention)]);
  const endOffsets = kept.map(({ committedEndOffset }) => committedEndOffset);
  const fork = forkFrom(source, endOffsets, nextObjectNumber);
  topics.add(resolveTopic({ topicId, name, partitionCount: 0, replicationFactor, isInternal, configs, partitions: [], fork, hidden }));
  topics.addPartitions(
    topicId,
    kept.map((partition) => ({ ...partition, ranges: RangeRun.EMPTY })),
  );
  for (const [index, partition] of kept.entries()) {
    topics.setPartition(topicId, index, partition);
    topics.rehashRanges(topicId, index, [], partition.ranges);
    compaction.addForked(topicId, index, partition);
  }
  objects.referAll(kept, 1);
}

/**
 * Returns a partition's state for the hidden copy from which its topic can be undeleted. The copy has only the records that are uploaded to
 * the bucket, and an undelete clones it at its end offset. So the log start offset and the lowest offset at which it may be cloned
 * (`forkLimitOffset`) are capped at that end offset. For example, if the uploaded records end at 100, a log start offset of 120 becomes
 * 100.
 */
function toCommitted(partition: PartitionState): PartitionState {
  const { committedEndOffset, logStartOffset, forkLimitOffset } = partition;
  return {
    ...withSteps(partition, []),
    logStartOffset: Math.min(logStartOffset, committedEndOffset),
    ...(forkLimitOffset === undefined ? {} : { forkLimitOffset: Math.min(forkLimitOffset, committedEndOffset) }),
  };
}
