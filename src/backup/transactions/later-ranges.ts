/** Collects the offset ranges that brokers upload after a backup has taken its metadata image, to complete transactions. */
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { findCopy } from "../../metadata/links/link-maps.ts";
import { MAX_EMPTY_OFFSETS } from "../../partition/batch/empty-batch.ts";
import { streamKey } from "../../storage/types.ts";
import { isMergedKey } from "../../storage/upload/object-keys.ts";
import type { PartitionRange } from "./range-batches.ts";

/** A link's copy has the transactions of another cluster. A restore fails it over, which aborts the open ones. */
export function hasOwnTransactions(image: ClusterImage, { topicId }: Pick<TopicState, "topicId">): boolean {
  return findCopy(image, topicId) === undefined;
}

export class LaterRanges {
  /** In the order of their commits. Those of a partition follow its end in the image without a hole. */
  readonly ranges: PartitionRange[] = [];
  readonly #base: ClusterImage;
  readonly #ends = new Map<string, number>();

  constructor(base: ClusterImage) {
    this.#base = base;
  }

  /** As an `ImageListener`. */
  follow(image: ClusterImage, changedTopicIds: ReadonlySet<string>): void {
    const topicIds = changedTopicIds.has("*") ? Array.from(image.topics(), ({ topicId }) => topicId) : changedTopicIds;
    for (const topicId of topicIds) {
      const before = this.#base.getTopicById(topicId);
      if (before === undefined || !hasOwnTransactions(this.#base, before)) continue;
      for (let partition = 0; partition < before.partitionCount; partition++) this.#followPartition(image, before.name, topicId, partition);
    }
  }

  #followPartition(image: ClusterImage, topic: string, topicId: string, partition: number): void {
    const state = image.getPartitionState(topicId, partition);
    const baseEnd = this.#base.getPartitionState(topicId, partition)!.committedEndOffset;
    if (state === undefined || state.committedEndOffset === baseEnd) return;
    const key = streamKey({ topicId, partition });
    for (let end = this.#ends.get(key) ?? baseEnd; end < state.committedEndOffset; ) {
      const range = state.ranges.find(end);
      // After a deletion, a merge or a lost WAL, the partition is not followed further.
      if (range?.baseOffset !== end || range.endOffset - end >= MAX_EMPTY_OFFSETS) return;
      if (range.object.page !== undefined || isMergedKey(range.object.key)) return;
      this.ranges.push({ topicId, topic, partition, range, sinceMs: Number.NEGATIVE_INFINITY });
      end = range.endOffset;
      this.#ends.set(key, end);
    }
  }
}
