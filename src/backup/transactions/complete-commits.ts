/**
 * Extends each partition of a backup point up to the last marker of a transaction that belongs to the point (`commit-ledger.ts`). All
 * batches keep their offsets. On the way there, the commit marker of a later transaction becomes an abort marker.
 */
import { GROUPS_TOPIC } from "../../group/group-coordinator.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { MetadataRecord } from "../../metadata/records.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { readStoredBatch, viewOf } from "../../partition/batch/batch-layout.ts";
import { makeMarker } from "../../partition/batch/control-batch.ts";
import { makeEmptyBatch } from "../../partition/batch/empty-batch.ts";
import { LOG_APPEND_TIME_BIT, TRANSACTIONAL_BIT } from "../../protocol/record-batch.ts";
import { partitionKey } from "../../transaction/transaction-entry.ts";
import type { BackupWorld } from "../backup-world.ts";
import type { SegmentBuilder } from "../segment-builder.ts";
import { type FoundCommits, tryReadCommit } from "./commit-search.ts";
import { groupByObject, readBatches } from "./range-batches.ts";

export interface CompletionStep extends FoundCommits {
  readonly image: ClusterImage;
  /** The cluster's folder. */
  readonly store: ObjectStore;
  readonly builder: SegmentBuilder;
}

/** Resolves with the records that add the batches to the image. Rejects as `readBatches`. */
export async function completeCommits(step: CompletionStep, world: BackupWorld): Promise<readonly MetadataRecord[]> {
  const { image, store, ledger, laterRanges, builder } = step;
  const { crc32c } = world;
  const ends = ledger.listEnds();
  const needed = laterRanges.filter((later) => later.range.baseOffset < (ends.get(partitionKey(later)) ?? 0));
  const withAborts = new Set<string>();
  for (const [object, ranges] of groupByObject(needed)) {
    for await (const [place, batches] of readBatches(store, object, ranges, world)) {
      const key = partitionKey(place);
      const { leaderEpoch } = image.getPartitionState(place.topicId, place.partition)!;
      for (const batch of batches) {
        const { baseOffset, lastOffset } = batch;
        if (baseOffset >= ends.get(key)!) break;
        const marker = tryReadCommit(batch.bytes);
        let bytes: Uint8Array = batch.bytes.slice();
        if (marker !== undefined && !ledger.belongs(marker.producerId, marker.maxTimestampMs)) {
          const isLogAppendTime = (marker.attributes & LOG_APPEND_TIME_BIT) !== 0;
          bytes = makeMarker({ ...marker, isCommit: false, transactionVersion: 0 }, marker.maxTimestampMs, isLogAppendTime, crc32c);
          withAborts.add(key);
        } else if (place.topic === GROUPS_TOPIC && withAborts.has(key) && !isTransactional(bytes)) {
          // A rewrite of this log repeats the offsets of that transaction as ordinary ones.
          bytes = makeEmptyBatch({ baseOffset, offsets: lastOffset - baseOffset + 1, leaderEpoch }, crc32c);
        }
        await builder.add(place, leaderEpoch, { ...batch, bytes });
      }
    }
  }
  return builder.finish();
}

function isTransactional(batch: Uint8Array): boolean {
  return (readStoredBatch(viewOf(batch), 0).attributes & TRANSACTIONAL_BIT) !== 0;
}
