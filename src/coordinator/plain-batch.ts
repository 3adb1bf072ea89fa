/** Builds the record batches that a broker writes itself: uncompressed, without sequences, with one timestamp. */
import { groupBySize } from "../base/collections/lists.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { CheckedBatch } from "../partition/batch/batch-validation.ts";
import { buildBatch, type RecordHeader, type RecordInput } from "../protocol/records.ts";

export type PlainRecord = Pick<RecordInput, "key" | "value" | "headers">;

/** Upper bounds for the size of a batch header, and for the overhead of a record and of a record header. */
export const BATCH_HEADROOM_BYTES = 128;
const RECORD_HEADROOM_BYTES = 32;
const HEADER_HEADROOM_BYTES = 10;
const NO_HEADERS: readonly RecordHeader[] = [];

/** Returns an upper bound for the size of a record in a batch. The names of its headers must be ASCII. */
export function recordBytes({ key, value, headers }: PlainRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0) + RECORD_HEADROOM_BYTES;
  if (headers !== undefined) for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0) + HEADER_HEADROOM_BYTES;
  return bytes;
}

/** Splits the records into batches, in order. A record that exceeds the size limit gets a batch of its own. */
export function inBatches<Item extends PlainRecord>(records: Iterable<Item>, maxBatchBytes: number): Generator<Item[]> {
  return groupBySize(records, maxBatchBytes - BATCH_HEADROOM_BYTES, recordBytes);
}

/** The producer that commits offsets within a transaction. */
export interface TransactionalProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** Builds an uncompressed record batch. If `producer` is given, the batch is part of that producer's transaction. */
export function buildPlainBatch(
  records: readonly PlainRecord[],
  nowMs: number,
  crc32c: Crc32c,
  producer?: TransactionalProducer,
): CheckedBatch {
  const timestamp = BigInt(nowMs);
  const sender = producer && { producerId: BigInt(producer.producerId), producerEpoch: producer.producerEpoch, transactional: true };
  const inputs = records.map(({ key, value, headers = NO_HEADERS }) => ({ timestamp, key, value, headers }));
  return describePlainBatch(buildBatch({ records: inputs, ...sender }, crc32c), records.length, nowMs, producer);
}

/** Describes the bytes of a batch that this broker has built, so that a log can append it without validation. */
export function describePlainBatch(bytes: Uint8Array, recordCount: number, nowMs: number, producer?: TransactionalProducer): CheckedBatch {
  return {
    kind: "checked",
    bytes,
    recordCount,
    maxTimestampMs: nowMs,
    producerId: producer?.producerId ?? -1,
    producerEpoch: producer?.producerEpoch ?? -1,
    baseSequence: -1,
    lastSequence: -1,
    isTransactional: producer !== undefined,
    logAppendTimeMs: -1,
  };
}
