/** Collects the offset ranges that brokers upload after a backup has taken its metadata image. */
import type { PartitionState, TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { findCopy } from "../../metadata/links/link-maps.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import { MAX_EMPTY_OFFSETS, NO_TIMESTAMP } from "../../partition/batch/empty-batch.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import { isMergedKey, isPageKey } from "../../storage/upload/object-keys.ts";
import type { PartitionRange } from "./range-batches.ts";

/** A link's copy has the transactions of another cluster. A restore fails it over, which aborts the open ones. */
export function hasOwnTransactions(image: ClusterImage, { topicId }: Pick<TopicState, "topicId">): boolean {
  return findCopy(image, topicId) === undefined;
}

export class LaterRanges {
  /** The ranges, in the order of their commits. Those of a partition continue from its end offset in the image without a hole. */
  readonly ranges: PartitionRange[] = [];
  readonly base: ClusterImage;
  readonly #ends = new Map<string, number>();
  #previous: ClusterImage;

  constructor(base: ClusterImage) {
    this.base = base;
    this.#previous = base;
  }

  /** This method serves as an `ImageListener`. */
  follow(image: ClusterImage, changedTopicIds: ReadonlySet<string>): void {
    const topicIds = changedTopicIds.has("*") ? Array.from(image.topics(), ({ topicId }) => topicId) : changedTopicIds;
    for (const topicId of topicIds) {
      const before = this.base.getTopicById(topicId);
      if (before === undefined || !hasOwnTransactions(this.base, before)) continue;
      for (let partition = 0; partition < before.partitionCount; partition++) this.#followPartition(image, before.name, topicId, partition);
    }
    this.#previous = image;
  }

  /** Returns the offset up to which the partition was followed. */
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
      // After a merge, log compaction or a lost WAL, the partition is not followed further.
      if (end < (state.compactedEndOffset ?? 0)) return;
      if (range === undefined || range.endOffset - end >= MAX_EMPTY_OFFSETS || !isUpload(range.object.key)) return;
      this.ranges.push({ topicId, topic, partition, range, sinceMs: Number.NEGATIVE_INFINITY });
      this.#ends.set(streamKey(stream), range.endOffset);
    }
  }

  /**
   * Kafka Streams deletes the records of a repartition topic that it has processed, sometimes before their upload. No image has their range
   * then, but their object is stored for a while. It is known if the slot has only one upload of that WAL.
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
