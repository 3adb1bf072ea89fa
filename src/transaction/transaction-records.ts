/**
 * Encodes and decodes the records of __transaction_state as Kafka 4.4's TransactionLog does. The key has type 0, and holds the
 * transactional id. The value has version 1 if `transaction.version` is at least 1, and otherwise version 0. A null value is a tombstone.
 * As in Kafka, the producer's previous epoch (`lastProducerEpoch`) is not stored.
 */

import type { Crc32c } from "../base/crc32c.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import { BATCH_HEADROOM_BYTES, buildPlainBatch, inBatches, recordBytes } from "../coordinator/plain-batch.ts";
import { replayRecords, type SetAside } from "../coordinator/replay-records.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { CheckedBatch, Decompress } from "../partition/batch/batch-validation.ts";
import { forEachBatch } from "../partition/batch/stored-batches.ts";
import { isGapBatch } from "../partition/offset-gap.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { DecodeError } from "../protocol/codec-error.ts";
import { decodeRecordKey, decodeRecordValue, encodeRecordKey, encodeRecordValue, recordTypeOf } from "../protocol/coordinator-record.ts";
import {
  newTransactionLogValue,
  type PartitionsSchema,
  type TransactionLogValue,
  transactionLogRecord,
} from "../protocol/messages/records/transaction-log.ts";
import { CONTROL_BIT } from "../protocol/record-batch.ts";
import type { DecodedRecord } from "../protocol/records.ts";
import { TRANSACTION_STATES } from "../protocol/transaction-states.ts";
import type { TransactionVersion } from "./transaction-entry.ts";
import { NO_EPOCH, NO_PRODUCER_ID, partitionKey, type TransactionFields } from "./transaction-entry.ts";

export interface TransactionRecord {
  readonly key: Uint8Array;
  /** The value is null for a tombstone. */
  readonly value: Uint8Array | null;
}

export function encodeTransaction(
  transactionalId: string,
  fields: TransactionFields,
  serverVersion: TransactionVersion,
): TransactionRecord {
  const { state, expected } = fields;
  const partitions = expected === undefined ? fields.partitions : new Map([...fields.partitions, ...expected]);
  const value = newTransactionLogValue({
    producerId: BigInt(fields.producerId),
    producerEpoch: fields.producerEpoch,
    transactionTimeoutMs: fields.timeoutMs,
    transactionStatus: TRANSACTION_STATES.indexOf(state),
    transactionPartitions: state === "Empty" ? null : byTopic(partitions.values()),
    transactionLastUpdateTimestampMs: BigInt(fields.lastUpdateTimestampMs),
    transactionStartTimestampMs: BigInt(fields.startTimestampMs),
  });
  const version = serverVersion >= 1 ? 1 : 0;
  if (version === 1) {
    value.previousProducerId = BigInt(fields.previousProducerId);
    value.nextProducerId = BigInt(fields.nextProducerId);
    value.clientTransactionVersion = fields.clientVersion;
  }
  return { key: keyOf(transactionalId), value: encodeRecordValue(transactionLogRecord, value, version) };
}

export function encodeTombstone(transactionalId: string): TransactionRecord {
  return { key: keyOf(transactionalId), value: null };
}

function keyOf(transactionalId: string): Uint8Array {
  return encodeRecordKey(transactionLogRecord, { transactionalId });
}

function byTopic(partitions: Iterable<TopicPartition>): PartitionsSchema[] {
  const topics = Map.groupBy(partitions, ({ topic }) => topic);
  return Array.from(topics, ([topic, own]) => ({ topic, partitionIds: own.map(({ partition }) => partition) }));
}

/** Builds batches of at most `maxBatchBytes` with these records in order. Returns undefined if a single record is larger. */
export function buildTransactionBatches(
  records: readonly TransactionRecord[],
  nowMs: number,
  maxBatchBytes: number,
  crc32c: Crc32c,
): CheckedBatch[] | undefined {
  const batches: CheckedBatch[] = [];
  for (const together of inBatches(records, maxBatchBytes)) {
    const batch = buildTransactionBatch(together, nowMs, maxBatchBytes, crc32c);
    if (batch === undefined) return undefined;
    batches.push(batch);
  }
  return batches;
}

/** Builds one batch with these records. Returns undefined if it would be larger than `maxBatchBytes`. */
export function buildTransactionBatch(
  records: readonly TransactionRecord[],
  nowMs: number,
  maxBatchBytes: number,
  crc32c: Crc32c,
): CheckedBatch | undefined {
  const sizeBytes = records.reduce((sum, record) => sum + recordBytes(record), BATCH_HEADROOM_BYTES);
  return sizeBytes > maxBatchBytes ? undefined : buildPlainBatch(records, nowMs, crc32c);
}

// --- replay ---

export interface TransactionVisitor {
  /** `fields` is undefined for a tombstone. */
  onTransaction(transactionalId: string, fields: TransactionFields | undefined): void;
  /** Called at an offset gap, where records may have been lost with a WAL. */
  onGap?(): void;
  /** Called for a record of an unknown type, such as one of a future Kafka version. The record is skipped. */
  onUnknown(recordType: number): void;
  /** Called for a record that is not in Kafka's format, or that has impossible values. */
  readonly onUnreadable: SetAside;
}

/** Passes the records of whole batches to the visitor, in order. Records below `fromOffset` are skipped. */
export function replayTransactions(bytes: Uint8Array, fromOffset: number, decompress: Decompress, visitor: TransactionVisitor): void {
  forEachBatch(bytes, viewOf(bytes), (batch) => {
    if (isGapBatch(batch)) visitor.onGap?.();
    if (batch.lastOffset < fromOffset || (batch.attributes & CONTROL_BIT) !== 0 || batch.recordCount === 0) return;
    const replay = (record: DecodedRecord): void => replayRecord(record, visitor);
    replayRecords(bytes, batch, { fromOffset, decompress, replay, setAside: visitor.onUnreadable });
  });
}

function replayRecord({ key, value }: DecodedRecord, visitor: TransactionVisitor): void {
  if (key === null) throw new DecodeError(`a record of ${TRANSACTIONS_TOPIC} has no key`);
  const type = recordTypeOf(key);
  if (type !== transactionLogRecord.type) {
    visitor.onUnknown(type);
    return;
  }
  const { transactionalId } = decodeRecordKey(transactionLogRecord, key);
  const fields = value === null ? undefined : toFields(decodeRecordValue(transactionLogRecord, value));
  const wrong = fields === undefined ? undefined : findContradiction(fields);
  if (wrong !== undefined) throw new DecodeError(`transactional id ${JSON.stringify(transactionalId)}: ${wrong}`);
  visitor.onTransaction(transactionalId, fields);
}

function toFields(value: TransactionLogValue): TransactionFields {
  const state = TRANSACTION_STATES[value.transactionStatus];
  if (state === undefined) throw new DecodeError(`transaction status ${value.transactionStatus} is unknown`);
  const partitions = new Map<string, TopicPartition>();
  for (const { topic, partitionIds } of value.transactionPartitions ?? []) {
    for (const partition of partitionIds) partitions.set(partitionKey({ topic, partition }), { topic, partition });
  }
  const version = value.clientTransactionVersion;
  return {
    state,
    producerId: Number(value.producerId),
    previousProducerId: Number(value.previousProducerId),
    nextProducerId: Number(value.nextProducerId),
    producerEpoch: value.producerEpoch,
    lastProducerEpoch: NO_EPOCH,
    timeoutMs: value.transactionTimeoutMs,
    partitions,
    startTimestampMs: Number(value.transactionStartTimestampMs),
    lastUpdateTimestampMs: Number(value.transactionLastUpdateTimestampMs),
    clientVersion: version >= 2 ? 2 : version === 1 ? 1 : 0,
  };
}

/**
 * Checks a loaded transaction record for values that no coordinator writes, and that the state machine (`TransactionEntry`) could not
 * handle. Returns a description of the first such value, or undefined if the record is valid.
 */
function findContradiction({ state, producerId, nextProducerId, producerEpoch }: TransactionFields): string | undefined {
  if (state === "Dead" || state === "PrepareEpochFence") return `the state ${state} is never stored`;
  if (!Number.isSafeInteger(producerId) || producerId < 0) return `producer id ${producerId}`;
  if (producerEpoch < 0) return `producer epoch ${producerEpoch}`;
  const isNext =
    nextProducerId === NO_PRODUCER_ID || (Number.isSafeInteger(nextProducerId) && nextProducerId >= 0 && nextProducerId !== producerId);
  return isNext ? undefined : `next producer id ${nextProducerId}`;
}
