/**
 * A backup starts from a snapshot of the cluster's metadata. This file collects the offset ranges that brokers upload after that snapshot.
 */
import type { PartitionState, TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import { MAX_EMPTY_OFFSETS, NO_TIMESTAMP } from "../../partition/batch/empty-batch.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import { isMergedKey, isPageKey } from "../../storage/upload/object-keys.ts";
import type { PartitionRange } from "./range-batches.ts";

/**
 * Returns whether a backup must check this topic's transactions for completeness. The check is skipped for a topic that a cluster link
 * copies, because its transactions belong to another cluster. A restore fails the link over, and that aborts the open transactions.
 */
export function hasOwnTransactions(image: ClusterImage, { topicId }: Pick<TopicState, "topicId">): boolean {
  return findCopy(image, topicId) === undefined;
}

export class LaterRanges {
  /**
   * The offset ranges that were uploaded after the snapshot `base`, in the order in which they entered the metadata. A partition's ranges
   * begin at its end offset in `base`, and have no gaps.
   */
  readonly ranges: PartitionRange[] = [];
  readonly base: ClusterImage;
  readonly #ends = new Map<string, number>();
  #previous: ClusterImage;

  constructor(base: ClusterImage) {
    this.base = base;
    this.#previous = base;
  }

  /** Adds the ranges that are new in `image`. Call it after each change of the cluster metadata. */
  follow(image: ClusterImage, changedTopicIds: ReadonlySet<string>): void {
    const topicIds = changedTopicIds.has("*") ? Array.from(image.topics(), ({ topicId }) => topicId) : changedTopicIds;
    for (const topicId of topicIds) {
      const before = this.base.getTopicById(topicId);
      if (before === undefined || !hasOwnTransactions(this.base, before)) continue;
      for (let partition = 0; partition < before.partitionCount; partition++) this.#followPartition(image, before.name, topicId, partition);
    }
    this.#previous = image;
  }

  /** Returns the end offset of the ranges that were collected for the partition, or its end offset in `base` if there are none. */
  getEnd(stream: StreamId): number {
    return this.#ends.get(streamKey(stream)) ?? this.base.getPartitionState(stream.topicId, stream.partition)!.committedEndOffset;
  }

  #followPartition(image: ClusterImage, topic: string, topicId: string, partition: number): void {
    const state = image.getPartitionState(topicId, partition);
    if (state === undefined) return;
    const stream = { topicId, partition };
    for (let end = this.getEnd(stream); end < state.committedEndOffset; end = this.getEnd(stream)) {
      const found = state.ranges.find(end);
      const range = found?.baseOffset === end ? found : this.#findDeleted(image, stream, state, found);
      // Stop collecting a partition's new offset ranges if compaction or merging has moved them out of the objects that they were uploaded
      // in. Also stop at a large gap in the offsets, which a lost WAL leaves behind.
      if (end < (state.compactedEndOffset ?? 0)) return;
      if (range === undefined || range.endOffset - end >= MAX_EMPTY_OFFSETS || !isUpload(range.object.key)) return;
      this.ranges.push({ topicId, topic, partition, range, sinceMs: Number.NEGATIVE_INFINITY });
      this.#ends.set(streamKey(stream), range.endOffset);
    }
  }

  /**
   * Reconstructs an uploaded offset range that never appeared in the metadata, because its records were already deleted. This happens when
   * Kafka Streams deletes the processed records of a repartition topic before their upload. The segment object with those records still
   * exists for a while. That object can be identified only if the newest metadata log entry adds exactly one object from the partition's
   * leader.
   */
  #findDeleted(image: ClusterImage, stream: StreamId, state: PartitionState, next: RangeEntry | undefined): RangeEntry | undefined {
    const previous = this.#previous;
    const { ownerWalId, committedEndOffset: baseOffset } = previous.getPartitionState(stream.topicId, stream.partition)!;
    if (image.slot !== previous.slot + 1 || baseOffset !== this.getEnd(stream)) return undefined;
    const [object, other] = Iterator.from(image.objects())
      .map((each) => each.object)
      .filter(({ number, walId, key }) => number >= previous.nextObjectNumber && walId === ownerWalId && isUpload(key));
    const endOffset = next?.baseOffset ?? state.committedEndOffset;
    if (object === undefined || other !== undefined || endOffset <= baseOffset) return undefined;
    return { baseOffset, endOffset, maxTimestampMs: NO_TIMESTAMP, sizeBytes: 0, object };
  }
}

export function isUpload(key: string): boolean {
  return !isMergedKey(key) && !isPageKey(key);
}
