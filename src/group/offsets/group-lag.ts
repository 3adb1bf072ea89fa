/**
 * Computes consumer lag from the committed offsets and partition offsets that are in memory. It opens no log and does no I/O. A partition's
 * start and end offsets come from its log if that is open, and otherwise from the metadata. `group-metrics.ts` exposes the result.
 */
import { type Gap, subtractGaps } from "../../base/collections/offset-gaps.ts";
import type { ClusterMetadata, ImageView } from "../../metadata/cluster-metadata.ts";
import { findGaps } from "../../partition/offset-gap.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { StreamId } from "../../storage/types.ts";
import type { OffsetStore } from "./offset-store.ts";

export interface GroupLag {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  /** The number of records that the group has not consumed and that are still in the log. It is never negative. */
  readonly lag: number;
}

export type GetSampled = (
  topicId: string,
  partition: number,
) => { readonly end: number; readonly gaps: readonly Gap[] | undefined } | undefined;

type GroupInShard = { readonly shard: { readonly offsets: Pick<OffsetStore, "entries"> }; readonly group: { readonly groupId: string } };

/**
 * Yields the lag of each group in each partition, which is the number of records that the group has yet to read. Records that retention or
 * DeleteRecords has removed do not count. Records of open transactions count, as in Kafka's tools.
 *
 * A committed offset is left out if its topic has since been deleted or recreated. It is also left out if it is negative, which clients
 * read as "no offset". If a partition's log is not open on this broker, the higher of two offsets is taken as its end: the end of its
 * records in the bucket, and the end that its leader has last reported.
 */
export function* readLags(
  groups: Iterable<GroupInShard>,
  metadata: Pick<ClusterMetadata, "image">,
  partitions: Pick<PartitionRegistry, "find">,
  getSampled?: GetSampled,
): Generator<GroupLag> {
  const { image } = metadata;
  for (const { shard, group } of groups) {
    const { groupId } = group;
    for (const [{ topic, partition }, committed] of shard.offsets.entries(groupId)) {
      const topicId = image.getTopic(topic)?.topicId;
      if (topicId === undefined || (committed.topicId !== ZERO_UUID && committed.topicId !== topicId)) continue;
      const offset = Number(committed.offset);
      const bounds = findBounds(topicId, partition, image, partitions);
      if (offset < 0 || bounds === undefined) continue;
      const end = Math.max(bounds.end, getSampled?.(topicId, partition)?.end ?? 0);
      const next = Math.max(bounds.start, offset);
      yield {
        groupId,
        topic,
        partition,
        lag: withoutGaps(Math.max(0, end - next), next, { topicId, partition }, { metadata, partitions }, getSampled),
      };
    }
  }
}

/**
 * Returns `lag` without the ranges of offsets that were skipped and never had records. `offset` is the first offset that the lag counts.
 */
export function withoutGaps(
  lag: number,
  offset: number,
  { topicId, partition }: StreamId,
  { metadata, partitions }: { readonly metadata: Pick<ClusterMetadata, "image">; readonly partitions: Pick<PartitionRegistry, "find"> },
  getSampled: GetSampled | undefined,
): number {
  const log = partitions.find(topicId, partition);
  const sampled = typeof log === "object" ? undefined : getSampled?.(topicId, partition)?.gaps;
  return subtractGaps(lag, offset, sampled ?? findGaps(log, metadata.image.getPartition(topicId, partition)));
}

function findBounds(
  topicId: string,
  partition: number,
  image: ImageView,
  partitions: Pick<PartitionRegistry, "find">,
): { readonly start: number; readonly end: number } | undefined {
  const log = partitions.find(topicId, partition);
  if (typeof log === "object") return { start: log.logStartOffset, end: log.highWatermark };
  const view = image.getPartition(topicId, partition);
  return view === undefined ? undefined : { start: view.logStartOffset, end: view.committedEndOffset };
}
