/** A transaction of producer 7, and an image to which a test appends batches. */
import { SegmentBuilder } from "../../../src/backup/segment-builder.ts";
import type { TopicPartition } from "../../../src/coordinator/topic-partition.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { partitionKey, type TransactionFields } from "../../../src/transaction/transaction-entry.ts";
import { tableCrc32c as crc32c } from "../support/table-crc32c.ts";

export const [A, B] = [
  { topic: "a", partition: 0 },
  { topic: "b", partition: 0 },
] as const;

export function makeFields(commitMs: number, places: readonly TopicPartition[] = [A, B]): TransactionFields {
  return {
    ...{ state: "PrepareCommit", producerId: 7, previousProducerId: -1, nextProducerId: -1, producerEpoch: 0, lastProducerEpoch: -1 },
    ...{ timeoutMs: 60_000, startTimestampMs: commitMs, lastUpdateTimestampMs: commitMs, clientVersion: 0 },
    partitions: new Map(places.map((place) => [partitionKey(place), place])),
  };
}

export function applyAll(image: ClusterImage, records: readonly MetadataRecord[]): ClusterImage {
  const draft = new ImageDraft(image);
  for (const record of records) draft.apply(record);
  return draft.done();
}

export function makeBuilder(store: ObjectStore, writer: string): SegmentBuilder {
  return new SegmentBuilder({ store, crc32c, writer, nonce: "0".repeat(16) });
}

/** In one object. Each batch has one offset of partition 0. */
export async function append(
  image: ClusterImage,
  store: ObjectStore,
  topic: string,
  batches: readonly Uint8Array[],
  maxTimestampMs: number,
) {
  const { topicId } = image.getTopic(topic)!;
  const { leaderEpoch, committedEndOffset } = image.getPartitionState(topicId, 0)!;
  const builder = makeBuilder(store, `w${image.slot}`);
  for (const [index, bytes] of batches.entries()) {
    const offset = committedEndOffset + index;
    await builder.add({ topicId, partition: 0 }, leaderEpoch, { bytes, baseOffset: offset, lastOffset: offset, maxTimestampMs });
  }
  return applyAll(image, await builder.finish());
}
