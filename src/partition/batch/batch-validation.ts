/**
 * Validates the record batches that clients produce. The rules and their order are Kafka's (ProduceRequest.validateRecords,
 * UnifiedLog.analyzeAndValidateRecords, LogValidator), so a batch with several faults gets the same error. Rejections are returned, not
 * thrown, and `api/` maps them to Kafka's error codes.
 *
 * A validated batch lacks only its base offset and leader epoch. The CRC covers neither, so the append can be synchronous. If the topic
 * uses LogAppendTime, or the batch has a wrong max timestamp, the header is patched here and the CRC is computed again.
 *
 * Weir is stricter than Kafka in three cases. It rejects timestamps and producer ids beyond 2^53. It rejects offset deltas that are not 0,
 * 1, 2, ... (Kafka rewrites such batches if they are compressed, and stores uncompressed ones unchanged). It rejects batches that
 * decompress to more than MAX_DECOMPRESSED_BATCH_BYTES.
 *
 * Weir accepts some compressed forms that Java or librdkafka cannot decode, such as linked lz4 blocks. It stores such a batch compressed
 * again, in a form that they decode.
 *
 * `record-walk.ts` reads one record at a time, and the native addon scans whole batches. `recompression.ts` applies a topic's
 * `compression.type`.
 */

import { freeIfLarge } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf } from "../../base/trouble.ts";
import { getInt8, getInt16, getInt32, getInt64, getInt64Number, getUint32 } from "../../protocol/big-endian.ts";
import type { ErrorCause } from "../../protocol/causes/error-causes.ts";
import {
  ATTRIBUTES_AT,
  BASE_SEQUENCE_AT,
  BASE_TIMESTAMP_AT,
  BATCH_HEADER_BYTES,
  BATCH_LOG_OVERHEAD,
  COMPRESSION_MASK,
  CONTROL_BIT,
  CRC_AT,
  LAST_OFFSET_DELTA_AT,
  LENGTH_AT,
  LOG_APPEND_TIME_BIT,
  MAGIC_AT,
  MAX_TIMESTAMP_AT,
  PRODUCER_EPOCH_AT,
  PRODUCER_ID_AT,
  RECORD_COUNT_AT,
  TRANSACTIONAL_BIT,
} from "../../protocol/record-batch.ts";
import { addToSequence, CODEC_NONE, CODEC_ZSTD, patchTimestamp } from "./batch-layout.ts";
import { recompressBatch, replacePayload } from "./recompression.ts";
import { type Compress, type Decompress, MAX_DECOMPRESSED_BATCH_BYTES, type MakePortable, type ScanRecords } from "./record-content.ts";
import { getWalkPosition, nextRecord, startWalk, type WalkedRecord } from "./record-walk.ts";

export type { Decompress };

/** The topic configs that apply to appends. */
export interface BatchRules {
  readonly maxMessageBytes: number;
  /**
   * Describes `maxMessageBytes` for error messages. It is set only if the limit comes from the broker, so that raising the topic's
   * `max.message.bytes` would not help.
   */
  readonly brokerLimit?: string | undefined;
  /**
   * The limit for a batch that has grown because it was made portable. Its producer has obeyed `maxMessageBytes`, which is the default.
   */
  readonly maxPortableBytes?: number;
  readonly isLogAppendTime: boolean;
  /**
   * `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms`. They are Java longs, so a value beyond 2^53 is inexact here.
   * That is harmless, because no valid timestamp reaches such a bound.
   */
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  readonly isCompacted: boolean;
  readonly maxDecompressedRecordBytes: number;
  /** The codec in which batches are stored (`compression.type`), and its level. Undefined keeps the producer's codec. */
  readonly targetCodec?: number | undefined;
  readonly compressionLevel?: number | undefined;
}

export interface ValidationContext {
  readonly crc32c: Crc32c;
  readonly decompress: Decompress;
  /**
   * Validates all records of a batch in one call into the native Rust addon. Without it, records are always validated one by one in
   * JavaScript.
   */
  readonly scanRecords?: ScanRecords | undefined;
  /** Compresses records with the topic's `compression.type`. Without this function, batches stay in the producer's codec. */
  readonly compress?: Compress | undefined;
  /** Without this function, a batch that `scanRecords` has declined keeps its compressed form. */
  readonly makePortable?: MakePortable | undefined;
  /** The bytes of records that may still be decompressed or compressed. Validation subtracts from it. A batch with more is TOO_COSTLY. */
  readonly allowance?: { contentBytesLeft: number } | undefined;
  readonly nowMs: number;
  /** The topic and partition, for error messages. */
  readonly topicName: string;
  readonly partition: number;
  /** False for Produce below version 7, which may not use zstd. */
  readonly isZstdAllowed: boolean;
}

/**
 * The size from which an uncompressed batch is validated by the native addon. JavaScript validates a smaller one in less time than the call
 * into the addon takes.
 */
const SCANNED_FROM_BYTES = 1024;
/**
 * The fewest records for which the native addon validates an uncompressed batch. The JavaScript code skips over values, so it is fast for
 * few records.
 */
const SCANNED_FROM_RECORDS = 8;

export interface RecordError {
  readonly batchIndex: number;
  readonly message: string;
}

export type RefusalReason = "invalid-record" | "corrupt" | "too-large" | "unsupported-compression" | "invalid-timestamp";

export interface BatchRefusal {
  readonly kind: "refused";
  readonly reason: RefusalReason;
  readonly message: string;
  /**
   * The stage of validation that failed. As in Kafka, it decides what the client gets besides the error code:
   * - "request": nothing.
   * - "framing": `message`.
   * - "log": the log start offset.
   * - "records": `message`, the log start offset and `recordErrors`.
   */
  readonly stage: "request" | "framing" | "log" | "records";
  readonly recordErrors: readonly RecordError[];
  /**
   * If set, the response includes `message` whatever the `stage`. It is used for the broker's own size limit, which the client cannot know.
   */
  readonly isExplained?: true;
  readonly cause?: ErrorCause;
}

export interface CheckedBatch {
  readonly kind: "checked";
  readonly bytes: Uint8Array;
  readonly recordCount: number;
  readonly maxTimestampMs: number;
  /** The producer id, or -1 for a producer that is not idempotent. */
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly isTransactional: boolean;
  /** The append time, or -1 unless the topic uses LogAppendTime. */
  readonly logAppendTimeMs: number;
  /** True if at least one record has a key. It is absent if the batch is not from a client. */
  readonly hasKeys?: boolean;
  /** True if `bytes` is a new array, because the records were compressed again. */
  readonly isRewritten?: boolean;
}

/**
 * Whether any record of the batch that is being validated has a key. It is passed to `finish` in this variable, which saves an object for
 * each batch.
 */
let hasKeys = false;

function nameOf(context: Pick<ValidationContext, "topicName" | "partition">): string {
  return `${context.topicName}-${context.partition}`;
}

function refuse(reason: RefusalReason, message: string, stage: BatchRefusal["stage"] = "log"): BatchRefusal {
  return { kind: "refused", reason, message, stage, recordErrors: [] };
}

/** It says nothing about the batch, which the caller must validate again with a larger `allowance`. */
export const TOO_COSTLY = refuse("too-large", "The batch has not been validated");

const findContentLimit = ({ allowance }: ValidationContext): number =>
  Math.min(allowance?.contentBytesLeft ?? MAX_DECOMPRESSED_BATCH_BYTES, MAX_DECOMPRESSED_BATCH_BYTES);

/** Subtracts from the allowance. At least one byte stays, because zlib takes no limit of 0. */
function spend({ allowance }: ValidationContext, bytes: number): void {
  if (allowance !== undefined) allowance.contentBytesLeft = Math.max(1, allowance.contentBytesLeft - bytes);
}

/**
 * Rejects a batch as too large. `message` is Kafka's text for a batch above `max.message.bytes`. It is replaced if the broker's own limit
 * applies.
 */
function refuseSize(sizeBytes: number, message: string, { brokerLimit }: BatchRules, context: ValidationContext): BatchRefusal {
  if (brokerLimit === undefined) return refuse("too-large", message, "request");
  const explained = `The record batch for ${nameOf(context)} has ${sizeBytes} bytes, which is above ${brokerLimit}.`;
  return { ...refuse("too-large", explained, "request"), isExplained: true };
}

/** The producer fields of a batch header. Fields that are not set are -1. */
export interface BatchProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly isTransactional: boolean;
}

/** Reads the producer fields from a batch's header. `bytes` must hold a whole batch in message format v2. */
export function readBatchProducer(bytes: Uint8Array): BatchProducer {
  return {
    producerId: getInt64Number(bytes, PRODUCER_ID_AT),
    producerEpoch: getInt16(bytes, PRODUCER_EPOCH_AT),
    baseSequence: getInt32(bytes, BASE_SEQUENCE_AT),
    isTransactional: (getInt16(bytes, ATTRIBUTES_AT) & TRANSACTIONAL_BIT) !== 0,
  };
}

/**
 * Reads the producer of a records field that has not been validated. Returns undefined if the field is too short for a batch, or if the
 * producer is not idempotent.
 */
export function tryReadIdempotentProducer(records: unknown): BatchProducer | undefined {
  if (!(records instanceof Uint8Array) || records.length < BATCH_HEADER_BYTES) return undefined;
  const producer = readBatchProducer(records);
  return producer.producerId < 0 ? undefined : producer;
}

/**
 * Validates the batch in the records field of one partition, after `findFramingRefusal` has accepted it. A partial batch after it is
 * ignored, as in Kafka. `bytes` may be patched in place.
 */
export function validateFramedBatch(bytes: Uint8Array, rules: BatchRules, context: ValidationContext): CheckedBatch | BatchRefusal {
  const sizeBytes = BATCH_LOG_OVERHEAD + getInt32(bytes, LENGTH_AT);
  const batch = sizeBytes === bytes.length ? bytes : bytes.subarray(0, sizeBytes);
  return checkHeader(batch, rules, context) ?? checkRecords(batch, rules, context);
}

/**
 * Checks that a partition's records field holds exactly one batch in message format v2. That needs no access to the log. As in Kafka, these
 * errors take precedence over INVALID_REQUIRED_ACKS.
 */
export function findFramingRefusal(
  bytes: Uint8Array | null,
  context: Pick<ValidationContext, "topicName" | "partition" | "isZstdAllowed">,
): BatchRefusal | undefined {
  return bytes === null ? refuse("invalid-record", "no records", "request") : checkFraming(bytes, context);
}

/**
 * Returns whether the first batch that a request has for a partition is transactional. Returns a rejection if the bytes are not a batch. It
 * follows Kafka's RequestUtils.flag.
 */
export function inspectFirstBatch(bytes: Uint8Array | null): "transactional" | "plain" | BatchRefusal {
  if (bytes === null) return "plain";
  const first = measureBatch(bytes, 0);
  if (typeof first !== "number") return first;
  if (first === 0 || getInt8(bytes, MAGIC_AT) !== 2) return "plain";
  return (getInt16(bytes, ATTRIBUTES_AT) & TRANSACTIONAL_BIT) === 0 ? "plain" : "transactional";
}

/** Applies the checks of Kafka's ByteBufferLogInputStream and ProduceRequest.validateRecords. */
function checkFraming(
  bytes: Uint8Array,
  context: Pick<ValidationContext, "topicName" | "partition" | "isZstdAllowed">,
): BatchRefusal | undefined {
  const first = measureBatch(bytes, 0);
  if (typeof first !== "number") return first;
  if (first === 0) return refuse("invalid-record", "Produce requests must have at least one record batch per partition", "request");
  if (getInt8(bytes, MAGIC_AT) !== 2) {
    return refuse("invalid-record", "Produce requests are only allowed to contain record batches with magic version 2", "request");
  }
  if (first < BATCH_HEADER_BYTES) return refuse("corrupt", `Record is corrupt in topic partition ${nameOf(context)}`, "request");
  if ((getInt16(bytes, ATTRIBUTES_AT) & COMPRESSION_MASK) === CODEC_ZSTD && !context.isZstdAllowed) {
    return refuse("unsupported-compression", "Produce requests below version 7 are not allowed to use ZStandard compression", "request");
  }
  if (first === bytes.length) return undefined;
  const second = measureBatch(bytes, first);
  if (typeof second !== "number") return second;
  if (second === 0) return undefined;
  return refuse("invalid-record", "Produce requests are only allowed to contain exactly one record batch per partition", "request");
}

/**
 * Returns the size in bytes of the batch at `start`, or 0 if less than a whole batch is left. Returns a rejection if its length or magic
 * byte is invalid.
 */
function measureBatch(bytes: Uint8Array, start: number): number | BatchRefusal {
  const remaining = bytes.length - start;
  if (remaining < BATCH_LOG_OVERHEAD) return 0;
  const length = getInt32(bytes, start + LENGTH_AT);
  if (length < 14) return refuse("corrupt", `Record size ${length} is less than the minimum record overhead (14)`, "framing");
  if (remaining <= MAGIC_AT) return 0;
  const magic = getInt8(bytes, start + MAGIC_AT);
  if (magic < 0 || magic > 2) return refuse("corrupt", `Invalid magic found in record: ${magic}`, "framing");
  return remaining < length + BATCH_LOG_OVERHEAD ? 0 : length + BATCH_LOG_OVERHEAD;
}

function checkHeader(bytes: Uint8Array, rules: BatchRules, context: ValidationContext): BatchRefusal | undefined {
  const baseOffset = getInt64Number(bytes, 0);
  if (baseOffset !== 0) {
    return refuse(
      "invalid-record",
      `The baseOffset of the record batch in the append to ${nameOf(context)} should be 0, but it is ${baseOffset}`,
    );
  }
  if (bytes.length > rules.maxMessageBytes) {
    const message = `The record batch size in the append to ${nameOf(context)} is ${bytes.length} bytes which exceeds the maximum configured value of ${rules.maxMessageBytes}.`;
    return refuseSize(bytes.length, message, rules, context);
  }
  const storedCrc = getUint32(bytes, CRC_AT);
  if (context.crc32c(bytes, ATTRIBUTES_AT, bytes.length) !== storedCrc) {
    return refuse("corrupt", `Record is corrupt (stored crc = ${storedCrc}) in topic partition ${nameOf(context)}.`, "request");
  }
  const codec = getInt16(bytes, ATTRIBUTES_AT) & COMPRESSION_MASK;
  if (codec > CODEC_ZSTD) return refuse("unsupported-compression", `Unknown compression type id: ${codec}`);
  const lastOffsetDelta = getInt32(bytes, LAST_OFFSET_DELTA_AT);
  const count = getInt32(bytes, RECORD_COUNT_AT);
  if (lastOffsetDelta < 0) {
    return refuse("invalid-record", `Batch has an invalid offset range: [0, ${lastOffsetDelta}] in topic partition ${nameOf(context)}`);
  }
  if (count <= 0)
    return refuse("invalid-record", `Invalid reported count for record batch: ${count} in topic partition ${nameOf(context)}`);
  if (count !== lastOffsetDelta + 1) {
    return refuse(
      "invalid-record",
      `Inconsistent batch offset range [0, ${lastOffsetDelta}] and count of records ${count} in topic partition ${nameOf(context)}`,
    );
  }
  if ((getInt16(bytes, ATTRIBUTES_AT) & CONTROL_BIT) !== 0) {
    return refuse("invalid-record", `Clients are not allowed to write control records in topic partition ${nameOf(context)}`);
  }
  return checkProducer(bytes, context);
}

function checkProducer(bytes: Uint8Array, context: ValidationContext): BatchRefusal | undefined {
  const producerId = getInt64Number(bytes, PRODUCER_ID_AT);
  if (producerId < 0) return undefined;
  if (!Number.isSafeInteger(producerId)) {
    return refuse("invalid-record", `Producer id ${getInt64(bytes, PRODUCER_ID_AT)} was never assigned (${nameOf(context)})`);
  }
  const baseSequence = getInt32(bytes, BASE_SEQUENCE_AT);
  if (baseSequence < 0) {
    return refuse(
      "invalid-record",
      `Invalid sequence number ${baseSequence} in record batch with producerId ${producerId} in topic partition ${nameOf(context)}`,
    );
  }
  return undefined;
}

function checkRecords(bytes: Uint8Array, rules: BatchRules, context: ValidationContext): CheckedBatch | BatchRefusal {
  const scanned = scanRecords(bytes, rules, context);
  const maxTimestampMs = scanned ?? walkContent(bytes, rules, context);
  if (typeof maxTimestampMs !== "number") return maxTimestampMs;
  const { targetCodec } = rules;
  const { compress } = context;
  if (targetCodec === undefined || compress === undefined || !isWrittenAnew(bytes, rules)) {
    // The scan accepts only portable batches.
    return scanned === undefined ? finishPortable(bytes, maxTimestampMs, rules, context) : finish(bytes, maxTimestampMs, rules, context);
  }
  if (getInt64Number(bytes, PRODUCER_ID_AT) >= 0 && getInt16(bytes, PRODUCER_EPOCH_AT) < 0) {
    return refuse("invalid-record", `A batch of a producer without an epoch cannot be rewritten (${nameOf(context)})`);
  }
  if (bytes.length > (context.allowance?.contentBytesLeft ?? bytes.length)) return TOO_COSTLY;
  spend(context, bytes.length);
  const stored = recompressBatch(bytes, targetCodec, rules.compressionLevel, rules.maxMessageBytes, compress, context.decompress);
  if (typeof stored === "number") {
    const message = `Message batch size is ${stored} bytes in append to partition ${nameOf(context)} which exceeds the maximum configured size of ${rules.maxMessageBytes}.`;
    return refuseSize(stored, message, rules, context);
  }
  return finish(stored, maxTimestampMs, rules, context, true);
}

/** Finishes a valid batch in the producer's codec. If some client cannot decode its form, it is compressed again. */
function finishPortable(
  bytes: Uint8Array,
  maxTimestampMs: number,
  rules: BatchRules,
  context: ValidationContext,
): CheckedBatch | BatchRefusal {
  const codec = getInt16(bytes, ATTRIBUTES_AT) & COMPRESSION_MASK;
  const packed = codec === CODEC_NONE ? undefined : context.makePortable?.(codec, bytes.subarray(BATCH_HEADER_BYTES));
  if (packed === undefined) return finish(bytes, maxTimestampMs, rules, context);
  const stored = replacePayload(bytes, packed, rules.maxPortableBytes ?? rules.maxMessageBytes);
  if (typeof stored !== "number") return finish(stored, maxTimestampMs, rules, context, true);
  const message = `Some consumers cannot decode the compression of the batch for ${nameOf(context)}. Compressed again, it has ${stored} bytes, which is too large. Send smaller batches, or raise ${rules.brokerLimit ?? "max.message.bytes"}.`;
  return { ...refuse("too-large", message, "request"), isExplained: true };
}

/** Returns whether the batch must be recompressed, because the topic's codec differs from the producer's. */
function isWrittenAnew(bytes: Uint8Array, rules: BatchRules): boolean {
  return rules.targetCodec !== undefined && rules.targetCodec !== (getInt16(bytes, ATTRIBUTES_AT) & COMPRESSION_MASK);
}

/** Validates all records in one fast scan, and returns their max timestamp. Returns undefined if they must be checked one by one. */
function scanRecords(bytes: Uint8Array, rules: BatchRules, context: ValidationContext): number | undefined {
  const attributes = getInt16(bytes, ATTRIBUTES_AT);
  const codec = attributes & COMPRESSION_MASK;
  const baseTimestamp = getInt64Number(bytes, BASE_TIMESTAMP_AT);
  if (context.scanRecords === undefined || (attributes & LOG_APPEND_TIME_BIT) !== 0 || !Number.isSafeInteger(baseTimestamp))
    return undefined;
  const count = getInt32(bytes, RECORD_COUNT_AT);
  if (codec === CODEC_NONE && (bytes.length < SCANNED_FROM_BYTES || count < SCANNED_FROM_RECORDS)) return undefined;
  const maxBytes = codec === CODEC_NONE ? MAX_DECOMPRESSED_BATCH_BYTES : findContentLimit(context);
  const scan = context.scanRecords(codec, bytes, BATCH_HEADER_BYTES, bytes.length, count, baseTimestamp, maxBytes);
  if (scan === undefined || (rules.isCompacted && scan.keyless > 0)) return undefined;
  if (scan.minTimestampMs < 0 && isWrittenAnew(bytes, rules)) return undefined;
  if (codec !== CODEC_NONE && scan.longestRecordBytes > rules.maxDecompressedRecordBytes) return undefined;
  if (!rules.isLogAppendTime) {
    if (scan.minTimestampMs < context.nowMs - rules.timestampBeforeMaxMs) return undefined;
    if (scan.maxTimestampMs > context.nowMs + rules.timestampAfterMaxMs) return undefined;
  }
  hasKeys = scan.keyless < count;
  if (codec !== CODEC_NONE) spend(context, scan.contentBytes);
  return scan.maxTimestampMs;
}

/** Decompresses the batch if necessary, and validates its records one by one. */
function walkContent(bytes: Uint8Array, rules: BatchRules, context: ValidationContext): number | BatchRefusal {
  const codec = getInt16(bytes, ATTRIBUTES_AT) & COMPRESSION_MASK;
  if (codec === CODEC_NONE) return walkRecords(bytes, bytes, BATCH_HEADER_BYTES, rules, context);
  const maxBytes = findContentLimit(context);
  let records: Uint8Array;
  try {
    records = context.decompress(codec, bytes, BATCH_HEADER_BYTES, bytes.length, maxBytes);
  } catch (error) {
    if (maxBytes < MAX_DECOMPRESSED_BATCH_BYTES) return TOO_COSTLY;
    return refuse("invalid-record", `The batch for ${nameOf(context)} cannot be decompressed: ${messageOf(error)}`);
  }
  spend(context, records.length);
  const outcome = walkRecords(bytes, records, 0, rules, context);
  freeIfLarge(records);
  return outcome;
}

/** Validates the records one by one, and returns their max timestamp. */
function walkRecords(
  bytes: Uint8Array,
  records: Uint8Array,
  start: number,
  rules: BatchRules,
  context: ValidationContext,
): number | BatchRefusal {
  const count = getInt32(bytes, RECORD_COUNT_AT);
  const codec = getInt16(bytes, ATTRIBUTES_AT) & COMPRESSION_MASK;
  const isClientLogAppendTime = (getInt16(bytes, ATTRIBUTES_AT) & LOG_APPEND_TIME_BIT) !== 0;
  const fixedTimestamp = isClientLogAppendTime ? getInt64Number(bytes, MAX_TIMESTAMP_AT) : undefined;
  const baseTimestamp = getInt64Number(bytes, BASE_TIMESTAMP_AT);
  const earliest = context.nowMs - rules.timestampBeforeMaxMs;
  const latest = Math.min(context.nowMs + rules.timestampAfterMaxMs, Number.MAX_SAFE_INTEGER);
  const isCompressed = start === 0;
  const isExact = Number.isSafeInteger(baseTimestamp) || isClientLogAppendTime;
  const isRewritten = isWrittenAnew(bytes, rules);
  let maxTimestamp = -1;
  let isBeforeEpoch = false;
  let errors: RecordErrors | undefined;
  hasKeys = false;
  startWalk(start);
  for (let index = 0; index < count; index++) {
    const record = nextRecord(records, records.length);
    if (record === undefined || record.offsetDelta !== index) {
      return refuse("invalid-record", `Record ${index} of the batch for ${nameOf(context)} has a wrong structure`);
    }
    if (isCompressed && record.sizeBytes > rules.maxDecompressedRecordBytes) {
      return refuse("invalid-record", `Record size ${record.sizeBytes} exceeds the configured maximum ${rules.maxDecompressedRecordBytes}`);
    }
    const timestamp = fixedTimestamp ?? baseTimestamp + record.timestampDelta;
    if (timestamp > maxTimestamp) maxTimestamp = timestamp;
    isBeforeEpoch ||= timestamp < -1;
    hasKeys ||= record.hasKey;
    if (rules.isCompacted && !record.hasKey) {
      errors ??= new RecordErrors();
      errors.add(index, `Compacted topic cannot accept message without key in topic partition ${nameOf(context)}`, false);
    } else if (!rules.isLogAppendTime && timestamp !== -1) {
      if (isExact && timestamp >= earliest && timestamp <= latest && timestamp >= Number.MIN_SAFE_INTEGER) continue;
      errors ??= new RecordErrors();
      errors.add(index, describeTimestamp(bytes, index, record.timestampDelta, rules, context), true);
    } else if (isClientLogAppendTime) {
      errors ??= new RecordErrors();
      const isSkimmed = isCompressed && (rules.targetCodec ?? codec) === codec;
      errors.add(index, describeTimeType(record, getInt64(bytes, MAX_TIMESTAMP_AT), isSkimmed), true);
    }
  }
  // A parse error takes precedence over errors of single records.
  if (getWalkPosition() !== records.length) {
    return refuse("invalid-record", "Incorrect declared batch size, records still remaining in file");
  }
  if (errors !== undefined) return errors.toRefusal();
  return isRewritten && isBeforeEpoch
    ? refuse("invalid-record", `Records before 1970 cannot be rewritten (${nameOf(context)})`)
    : maxTimestamp;
}

function describeTimestamp(bytes: Uint8Array, index: number, delta: number, rules: BatchRules, context: ValidationContext): string {
  const isFixed = (getInt16(bytes, ATTRIBUTES_AT) & LOG_APPEND_TIME_BIT) !== 0;
  const timestamp = isFixed ? getInt64(bytes, MAX_TIMESTAMP_AT) : BigInt.asIntN(64, getInt64(bytes, BASE_TIMESTAMP_AT) + BigInt(delta));
  const now = BigInt(context.nowMs);
  const from = BigInt.asIntN(64, now - toJavaLong(rules.timestampBeforeMaxMs));
  const to = BigInt.asIntN(64, now + toJavaLong(rules.timestampAfterMaxMs));
  return `Timestamp ${timestamp} of message with offset ${index} is out of range. The timestamp should be within [${from}, ${to}]`;
}

/**
 * Builds Kafka's error message for a record whose producer has set the timestamp type LogAppendTime. `isSkimmed` is true if the record is
 * compressed and Kafka would not decode its key and value. Kafka prints the length of a null key or value as -1 in that case, and as 0
 * otherwise.
 */
function describeTimeType(record: WalkedRecord, timestamp: bigint, isSkimmed: boolean): string {
  const name = isSkimmed ? "PartialDefaultRecord" : "DefaultRecord";
  const [key, value] = [record.keyLength, record.valueLength].map((length) => (isSkimmed ? Math.max(-1, length) : Math.max(0, length)));
  const shown = `${name}(offset=${record.offsetDelta}, timestamp=${timestamp}, key=${key} bytes, value=${value} bytes)`;
  return `Invalid timestamp type in message ${shown}. Producer should not set timestamp type to LogAppendTime.`;
}

const MAX_LONG = 2n ** 63n - 1n;

/** Converts a config value to a Java long. The result is capped, because Long.MAX_VALUE (2^63 - 1) rounds up to 2^63 as a double. */
function toJavaLong(value: number): bigint {
  const exact = BigInt(value);
  return exact > MAX_LONG ? MAX_LONG : exact;
}

/** The maximum number of record errors that are kept and returned to the client. */
const MAX_RECORD_ERRORS = 10_000;

class RecordErrors {
  readonly #errors: RecordError[] = [];
  #total = 0;
  #hasTimestampError = false;

  add(batchIndex: number, message: string, isTimestampError: boolean): void {
    this.#total += 1;
    this.#hasTimestampError ||= isTimestampError;
    if (this.#errors.length < MAX_RECORD_ERRORS) this.#errors.push({ batchIndex, message });
  }

  toRefusal(): BatchRefusal {
    if (this.#hasTimestampError) {
      const message = "One or more records have been rejected due to invalid timestamp";
      return { kind: "refused", reason: "invalid-timestamp", message, stage: "records", recordErrors: this.#errors };
    }
    const shown = this.#errors.slice(0, 3).map((error) => `RecordError(batchIndex=${error.batchIndex}, message='${error.message}')`);
    const message = `One or more records have been rejected due to ${this.#total} record errors in total, and only showing the first three errors at most: [${shown.join(", ")}]`;
    return {
      kind: "refused",
      reason: "invalid-record",
      message,
      stage: "records",
      recordErrors: this.#errors,
      cause: { kind: "key-missing" },
    };
  }
}

function finish(
  bytes: Uint8Array,
  recordsMaxTimestampMs: number,
  rules: BatchRules,
  context: ValidationContext,
  isRewritten = false,
): CheckedBatch {
  const attributes = getInt16(bytes, ATTRIBUTES_AT);
  const maxTimestampMs = rules.isLogAppendTime ? context.nowMs : recordsMaxTimestampMs;
  const hasLogAppendTime = (attributes & LOG_APPEND_TIME_BIT) !== 0;
  if (isRewritten || hasLogAppendTime !== rules.isLogAppendTime || getInt64Number(bytes, MAX_TIMESTAMP_AT) !== maxTimestampMs) {
    patchTimestamp(bytes, maxTimestampMs, rules.isLogAppendTime, context.crc32c);
  }
  const producerId = getInt64Number(bytes, PRODUCER_ID_AT);
  const recordCount = getInt32(bytes, RECORD_COUNT_AT);
  const baseSequence = getInt32(bytes, BASE_SEQUENCE_AT);
  return {
    kind: "checked",
    bytes,
    recordCount,
    maxTimestampMs,
    producerId: producerId < 0 ? -1 : producerId,
    producerEpoch: getInt16(bytes, PRODUCER_EPOCH_AT),
    baseSequence,
    lastSequence: producerId < 0 ? -1 : addToSequence(baseSequence, recordCount - 1),
    isTransactional: (attributes & TRANSACTIONAL_BIT) !== 0,
    logAppendTimeMs: rules.isLogAppendTime ? maxTimestampMs : -1,
    hasKeys,
    isRewritten,
  };
}
