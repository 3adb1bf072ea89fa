/**
 * Writes records back to a cluster link's source cluster, one batch at a time. They are the committed records that a partition has received
 * in this cluster since its promotion.
 *
 * Each run continues the producer sequence of the last batch at the source. So if a request of an interrupted run arrives late, the source
 * rejects it as a duplicate or as out of order.
 */
import { keepTrouble } from "../../base/trouble.ts";
import { compress } from "../../protocol/compression.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import { buildBatch, type DecodedRecord } from "../../protocol/records.ts";
import { estimateBytes } from "../producer.ts";
import type { LinkClusters } from "./link-clusters.ts";
import { decodeBatch } from "./log-cursor.ts";
import { addToSequence, type PromotedPartition, type ReturnedSoFar, readBatches, writtenByOthers } from "./match-returned.ts";

export interface SentRecords {
  readonly count: number;
  /** True if some record has received another offset at the source than it has in this cluster. */
  readonly isShifted: boolean;
}

interface Bundle {
  readonly codec: number;
  readonly records: DecodedRecord[];
}

const MAX_BATCH_BYTES = 512 * 1024;
/** The maximum overhead of a record header, beyond its key and value. */
const HEADER_BYTES = 10;

/**
 * Produces records back to a cluster link's source cluster, from a partition that was promoted in this cluster. It starts at
 * `soFar.nextOffset`. `maxMessageBytes` is the source topic's `max.message.bytes`. Some records may have been written even if the call
 * fails.
 */
export async function returnRecords(
  clusters: LinkClusters,
  promoted: PromotedPartition,
  soFar: ReturnedSoFar,
  maxMessageBytes: number,
  onSent: (count: number) => void,
): Promise<SentRecords> {
  const { topic, partition, producerId, bounds } = promoted;
  const { blocks, crc32c } = clusters.codecs;
  let { producerEpoch, sequence } = soFar;
  const append = ({ codec: id, records }: Bundle): Promise<number> => {
    const codec = id === 0 ? {} : { codec: { id, compress: (payload: Uint8Array) => compress(id, payload, blocks) } };
    return clusters.views.source.append(
      topic,
      partition,
      buildBatch({ records, producerId, producerEpoch, baseSequence: sequence, ...codec }, crc32c),
    );
  };
  let [end, isShifted] = [bounds.source.end, false];
  // A batch is filled to only 90 % of `maxMessageBytes`, because compression can make data a little larger.
  const maxBytes = Math.min(MAX_BATCH_BYTES, 0.9 * maxMessageBytes - BATCH_HEADER_BYTES);
  for await (const bundle of readBundles(clusters, promoted, soFar.nextOffset, maxBytes)) {
    const offset = await append(bundle).catch((error: unknown) => {
      // Older releases of Kafka forget a producer whose records have old timestamps. They answer UNKNOWN_PRODUCER_ID unless the sequence
      // starts at 0. So the batch is sent again with the next epoch and sequence 0.
      if (keepTrouble(error).code !== "unknown-producer-id") throw error;
      [producerEpoch, sequence] = [producerEpoch + 1, 0];
      return append(bundle);
    });
    if (offset !== end) throw writtenByOthers(promoted, end);
    const { length } = bundle.records;
    [end, sequence] = [end + length, addToSequence(sequence, length)];
    isShifted ||= Number(bundle.records.at(-1)!.offset) !== end - 1;
    onSent(length);
  }
  return { count: end - bounds.source.end, isShifted };
}

/**
 * Groups the committed records into batches to send. Each record keeps its original compression codec, because a large record may exceed
 * the size limit if it is uncompressed.
 */
async function* readBundles(clusters: LinkClusters, promoted: PromotedPartition, start: number, maxBytes: number): AsyncGenerator<Bundle> {
  let [bundle, bytes]: [Bundle, number] = [{ codec: 0, records: [] }, 0];
  for await (const batch of readBatches(clusters, promoted, "copy", start)) {
    if (batch.kind !== "committed") continue;
    for (const record of decodeBatch(batch, start, clusters.codecs)) {
      const recordBytes = estimateBytes(record) + HEADER_BYTES * record.headers.length;
      if (bundle.codec !== batch.codec || bytes + recordBytes > maxBytes) {
        if (bundle.records.length > 0) yield bundle;
        [bundle, bytes] = [{ codec: batch.codec, records: [] }, 0];
      }
      bundle.records.push(record);
      bytes += recordBytes;
    }
  }
  if (bundle.records.length > 0) yield bundle;
}
