/**
 * A fork is a topic that began as a clone of another topic, and that shares the source's segment objects.
 *
 * The record in the metadata log names only the source and each partition's end offset. Every broker copies the offset ranges, the
 * checkpoint and the log start offset from its own image. So a fork costs a few bytes, however much data it has.
 *
 * A shared object still stores the records under the source's topic id. `ForkState` explains how a reader finds that id.
 */
import { assert } from "../../base/assert.ts";
import { type ForkState, findForkLimit, type PartitionState, type TopicState } from "../entities.ts";
import type { SegmentObject } from "../range-run.ts";

/**
 * Returns the state of a clone of the partition `source` that ends at `endOffset`. `created` is the state of the new topic's still empty
 * partition, which becomes the clone. The clone's leader epoch is one above the source's, because the clone holds batches with the source's
 * epochs.
 */
export function forkPartition(source: PartitionState, created: PartitionState, endOffset: number): PartitionState {
  const { logStartOffset, committedEndOffset, checkpoint, compactedEndOffset, forkLimitOffset } = source;
  assert(created.committedEndOffset === 0 && created.leaderEpoch === 0, "a fork begins as an empty topic");
  assert(
    endOffset >= logStartOffset && endOffset <= committedEndOffset,
    `cut at ${endOffset} of [${logStartOffset}, ${committedEndOffset})`,
  );
  assert(endOffset >= findForkLimit(source), `cut at ${endOffset}, compacted up to ${findForkLimit(source)}`);
  const forked = {
    leaderEpoch: source.leaderEpoch + 1,
    logStartOffset,
    committedEndOffset: endOffset,
    ranges: source.ranges.below(endOffset),
    checkpoint,
  };
  return {
    ...created,
    ...forked,
    ...(compactedEndOffset === undefined ? {} : { compactedEndOffset }),
    ...(forkLimitOffset === undefined ? {} : { forkLimitOffset }),
  };
}

/**
 * Returns the ancestry of a new clone of this topic. It lists the topics that this topic was cloned from, followed by this topic itself.
 */
export function forkFrom({ topicId, fork }: TopicState, endOffsets: readonly number[], nextObjectNumber: number): ForkState {
  return { sources: [...(fork?.sources ?? []), { topicId, objectNumber: nextObjectNumber, endOffsets }] };
}

/** Returns the offset at which the partition was cloned from its source, or undefined if the topic is not a clone. */
export function findForkedEnd({ fork }: TopicState, index: number): number | undefined {
  return fork?.sources.at(-1)?.endOffsets[index];
}

/**
 * A cloned topic shares objects with its source, and those objects label the records with the source's topic id. Returns that id for
 * `object`, or undefined if the object was written for this topic itself.
 */
export function findSourceId({ fork }: TopicState, object: SegmentObject): string | undefined {
  return fork?.sources.find(({ objectNumber }) => object.number < objectNumber)?.topicId;
}

/**
 * Returns the offset up to which a partition's newest checkpoint of producer state is valid.
 *
 * A cloned partition inherits its source's checkpoint, which may lie beyond the offset at which it was cloned. For example, if the source
 * has a checkpoint at offset 120 and is cloned at offset 100, the result for the clone is 100.
 *
 * The result must not depend on how the records are divided among objects, because merging objects changes that. Otherwise two brokers that
 * load the partition could disagree about how a transaction ended.
 */
export function findCheckpointEnd(topic: TopicState, index: number): number {
  const checkpoint = topic.partitions[index]?.checkpoint;
  return checkpoint === undefined ? 0 : Math.min(checkpoint.endOffset, findSharedEnd(topic, index, checkpoint.object));
}

/**
 * A cloned partition shares objects with its source. Returns the offset up to which the clone has the same records as the partition that
 * `object` was written for. For example, if B was cloned from A at offset 100, the result for B and an object of A is 100. It is Infinity
 * for an object that was written for B itself.
 */
export function findSharedEnd({ fork }: TopicState, index: number, object: SegmentObject): number {
  const behind = fork?.sources.filter(({ objectNumber }) => object.number < objectNumber) ?? [];
  return Math.min(...behind.map(({ endOffsets }) => endOffsets[index] ?? Number.POSITIVE_INFINITY));
}
