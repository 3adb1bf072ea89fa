/**
 * Extends a backup's restore point with batches that were uploaded after its metadata snapshot was taken (`complete-point.ts`). All batches
 * keep their offsets, so a batch that is too new for the restore point is replaced instead of dropped:
 * - If a transaction committed after the restore point, its commit marker becomes an abort marker.
 * - Newer committed offsets, and similar records of an application's progress, become an empty batch.
 */

import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import type { TopicView } from "../metadata/cluster-metadata.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { readStoredBatch } from "../partition/batch/batch-layout.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import { makeMarker } from "../partition/batch/control-batch.ts";
import { makeEmptyBatch } from "../partition/batch/empty-batch.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { decompress } from "../protocol/compression.ts";
import { LOG_APPEND_TIME_BIT, TRANSACTIONAL_BIT } from "../protocol/record-batch.ts";
import type { RepackedBatch } from "../storage/segment/repack-block.ts";
import { partitionKey } from "../transaction/transaction-entry.ts";
import type { BackupWorld } from "./backup-world.ts";
import { hasConnectOffsets, isChangelog, isCompacted, isGroupLog } from "./progress/progress-records.ts";
import type { SegmentBuilder } from "./segment-builder.ts";
import { tryReadCommit } from "./transactions/commit-search.ts";
import type { CommitTracker } from "./transactions/commit-tracker.ts";
import type { LaterRanges } from "./transactions/later-ranges.ts";
import { groupByObject, type PartitionRange, readBatches } from "./transactions/range-batches.ts";

export interface ExtensionStep {
  /** The object store, scoped to the cluster's prefix. */
  readonly store: ObjectStore;
  readonly builder: SegmentBuilder;
  readonly later: LaterRanges;
  /**
   * Tells which committed transactions belong to the restore point. It is undefined if no transaction needs batches that were uploaded
   * after the point's metadata snapshot.
   */
  readonly tracker: CommitTracker | undefined;
  /**
   * The offset ranges of Kafka Streams changelog topics that the restore point must include, although they were uploaded after its metadata
   * snapshot was taken.
   */
  readonly changelogRanges: readonly PartitionRange[];
  /**
   * Whether the restore point includes all records of ordinary topics that were uploaded after its metadata snapshot, since they may be the
   * output of applications. If this is false, a partition is extended only up to the last marker of a transaction that belongs to the
   * point.
   */
  readonly takesOutput: boolean;
}

/**
 * Writes the batches that were uploaded after the restore point's metadata snapshot to the backup. Resolves with the metadata records that
 * add them to that snapshot. Rejects with the errors of `readBatches`.
 */
export async function extendPartitions(step: ExtensionStep, world: BackupWorld): Promise<readonly MetadataRecord[]> {
  const { store, builder, later, tracker, takesOutput } = step;
  const { base } = later;
  const { crc32c } = world;
  const unpack: Decompress = (codec, bytes, start, end, maxBytes) =>
    decompress(codec, bytes.subarray(start, end), maxBytes, world.blockCodecs);
  const markerEnds = tracker?.listEnds();
  const changelogEnds = new Map(step.changelogRanges.map((each) => [partitionKey(each), each.range.endOffset]));
  const findEnd = (topic: TopicView, key: string): number => {
    if (takesOutput && !isGroupLog(topic) && !isChangelog(topic) && topic.name !== TRANSACTIONS_TOPIC) return Number.POSITIVE_INFINITY;
    return Math.max(markerEnds?.get(key) ?? 0, changelogEnds.get(key) ?? 0);
  };
  const isLeftOut = (topic: TopicView, key: string, { bytes, baseOffset }: RepackedBatch): boolean => {
    // `tracker` knows which transactions belong to the restore point. Without a tracker, leave out all transactional batches that were
    // uploaded later. The restore point may lack the coordinator state that would end their transactions.
    if ((readStoredBatch(viewOf(bytes), 0).attributes & TRANSACTIONAL_BIT) !== 0) return tracker === undefined;
    if (isChangelog(topic)) return baseOffset >= (changelogEnds.get(key) ?? 0);
    return isGroupLog(topic) || (isCompacted(topic) && hasConnectOffsets(bytes, unpack));
  };

  const needed = later.ranges.filter((each) => each.range.baseOffset < findEnd(base.getTopicById(each.topicId)!, partitionKey(each)));
  for (const [object, ranges] of groupByObject(needed)) {
    for await (const [place, batches] of readBatches(store, object, ranges, world)) {
      const [topic, key] = [base.getTopicById(place.topicId)!, partitionKey(place)];
      const { leaderEpoch } = base.getPartitionState(place.topicId, place.partition)!;
      const endOffset = findEnd(topic, key);
      for (const batch of batches) {
        const { baseOffset, lastOffset } = batch;
        if (baseOffset >= endOffset) break;
        const marker = tryReadCommit(batch.bytes);
        let bytes: Uint8Array = batch.bytes.slice();
        if (isLeftOut(topic, key, batch)) {
          bytes = makeEmptyBatch({ baseOffset, offsets: lastOffset - baseOffset + 1, leaderEpoch }, crc32c);
        } else if (marker !== undefined && tracker?.belongs(marker.producerId, marker.maxTimestampMs) !== true) {
          const isLogAppendTime = (marker.attributes & LOG_APPEND_TIME_BIT) !== 0;
          bytes = makeMarker({ ...marker, isCommit: false, transactionVersion: 0 }, marker.maxTimestampMs, isLogAppendTime, crc32c);
        }
        await builder.add(place, leaderEpoch, { ...batch, bytes });
      }
    }
  }
  return builder.finish();
}
