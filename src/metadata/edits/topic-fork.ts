/**
 * Forks: topics that began as a copy of another topic's log and share its segment objects. Pure.
 *
 * The log's record names the source and where each partition is cut. Ranges, checkpoint and log start are copied from the image of that slot, so that a fork costs a few
 * bytes whatever it holds. Objects keep the blocks under the source's id: which one follows from the object's number (`ForkState`).
 */
import { assert } from "../../base/assert.ts";
import { type ForkState, findForkLimit, type PartitionState, type TopicState } from "../entities.ts";
import type { SegmentObject } from "../range-run.ts";

/** `created`: the new topic's partition, which is empty. Its leader epoch is above all of the source's, whose batches it holds. */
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

/** The state of a fork that is made now. */
export function forkFrom({ topicId, fork }: TopicState, endOffsets: readonly number[], nextObjectNumber: number): ForkState {
  return { sources: [...(fork?.sources ?? []), { topicId, objectNumber: nextObjectNumber, endOffsets }] };
}

/** Below it the partition began as another topic's. */
export function findForkedEnd({ fork }: TopicState, index: number): number | undefined {
  return fork?.sources.at(-1)?.endOffsets[index];
}

/** The id under which the object holds the topic's blocks, when it is not the topic's own. */
export function findSourceId({ fork }: TopicState, object: SegmentObject): string | undefined {
  return fork?.sources.find(({ objectNumber }) => object.number < objectNumber)?.topicId;
}

/**
 * Up to where the newest checkpoint tells of the partition. One of a source may have been taken behind the place where that topic was forked, or where a fork of it was. This must
 * not depend on where the ranges begin, which merging changes: whoever opens the partition must come to the same verdict about each transaction.
 */
export function findCheckpointEnd(topic: TopicState, index: number): number {
  const checkpoint = topic.partitions[index]?.checkpoint;
  return checkpoint === undefined ? 0 : Math.min(checkpoint.endOffset, findSharedEnd(topic, index, checkpoint.object));
}

/** The end of what the partition has in common with the log that `object` was written for. Infinity: that log is its own. */
export function findSharedEnd({ fork }: TopicState, index: number, object: SegmentObject): number {
  const behind = fork?.sources.filter(({ objectNumber }) => object.number < objectNumber) ?? [];
  return Math.min(...behind.map(({ endOffsets }) => endOffsets[index] ?? Number.POSITIVE_INFINITY));
}
