/** One batch of a producer, from its first record until its acknowledgement. Records are written straight into pooled memory. */
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { ProducerIdentity } from "../../client/producer.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { compress } from "../../protocol/compression.ts";
import * as header from "../../protocol/record-batch.ts";
import type { BenchLoad, BenchWorld } from "../bench-options.ts";
import { PLANNED_AT, type RecordValues, SEQUENCE_AT, WRITER_AT } from "../check/record-values.ts";
import { findTopicNumber } from "../topic-numbers.ts";

/** The maximum size of a batch if the user has not set `batch.size`. It is well under Kafka's default `max.message.bytes`. */
const DEFAULT_BATCH_BYTES = 512 * 1024;
/** The maximum overhead of a record: its length, attributes, two deltas, the lengths of key and value, and the count of headers. */
const MAX_RECORD_OVERHEAD_BYTES = 20;
/** The size of the longest key, "key-999999999". */
const MAX_KEY_BYTES = 13;
/** The size of the marker that ends a transaction in a partition. */
const MARKER_BYTES = 80;

/**
 * Returns the maximum batch size before compression. It is normally at most half of `max.message.bytes`, because a codec can enlarge random
 * bytes. With an explicit `batch.size` and no compression, it may reach `max.message.bytes`.
 */
export function findMaxBatchBytes(load: Pick<BenchLoad, "topicConfigs" | "batchBytes" | "compression">): number {
  const limit = findTopicNumber(load, "max.message.bytes") ?? Number.POSITIVE_INFINITY;
  const isExact = load.batchBytes !== undefined && load.compression === "none";
  return Math.min(load.batchBytes ?? DEFAULT_BATCH_BYTES, isExact ? limit : Math.floor(limit / 2));
}

/** Returns the maximum size of a batch in a log. A broker may store it without compression. */
export function measureStoredBytes({ recordBytes, transactions }: Pick<BenchLoad, "recordBytes" | "transactions">, count: number): number {
  return header.BATCH_HEADER_BYTES + (transactions ? MARKER_BYTES : 0) + count * (recordBytes + MAX_KEY_BYTES + MAX_RECORD_OVERHEAD_BYTES);
}

export interface BatchFormat extends ProducerIdentity {
  readonly writerId: number;
  readonly codec: number;
  /** The maximum batch size. A larger record gets a batch of its own. */
  readonly maxBytes: number;
  readonly isTransactional: boolean;
  readonly values: RecordValues;
  readonly codecs: BenchWorld["codecs"];
  readonly pool: BufferPool;
}

export class OutgoingBatch {
  readonly partition: number;
  /** The bench's own sequence number of the first record (`WriteCounts`). Unlike Kafka's, it does not count aborted records. */
  readonly firstSequence: number;
  readonly plannedMs: number[] = [];
  /** The finished batch. Once it is set, no record is added, and every attempt sends these bytes. */
  sealed: Uint8Array | undefined;
  length = header.BATCH_HEADER_BYTES;
  readonly timestampMs: number;
  /** Until this time of the monotonic clock, the batch waits for more records, unless it is full. */
  lingerUntilMs = 0;
  readonly #format: BatchFormat;
  #memory: Uint8Array;
  #view: DataView;

  /** `timestampMs` is the wall time. All records get it. */
  constructor(format: BatchFormat, partition: number, firstSequence: number, timestampMs: number) {
    this.#format = format;
    this.partition = partition;
    this.firstSequence = firstSequence;
    this.timestampMs = timestampMs;
    this.#memory = format.pool.take(header.BATCH_HEADER_BYTES + format.values.sizeBytes + MAX_RECORD_OVERHEAD_BYTES);
    this.#view = viewOf(this.#memory);
  }

  get memoryBytes(): number {
    return this.#memory.length;
  }

  get hasRoom(): boolean {
    const { values, maxBytes } = this.#format;
    return this.sealed === undefined && this.length + values.sizeBytes + MAX_KEY_BYTES + MAX_RECORD_OVERHEAD_BYTES <= maxBytes;
  }

  add(key: Uint8Array | undefined, sequence: number, plannedMs: number): void {
    const { values, writerId } = this.#format;
    const [index, keyBytes] = [this.plannedMs.length, key?.length ?? 0];
    const neededBytes = this.length + keyBytes + values.sizeBytes + MAX_RECORD_OVERHEAD_BYTES;
    if (neededBytes > this.#memory.length) this.#grow(neededBytes);
    const [bytes, view, keyLength] = [this.#memory, this.#view, key === undefined ? -1 : keyBytes];
    const recordBytes = 3 + measureVarint(index) + measureVarint(keyLength) + keyBytes + measureVarint(values.sizeBytes) + values.sizeBytes;
    let at = putVarint(bytes, this.length, recordBytes);
    // The record's attributes and its timestamp delta are both zero, and take one byte each.
    view.setUint16(at, 0);
    const keyAt = putVarint(bytes, putVarint(bytes, at + 2, index), keyLength);
    if (key !== undefined) bytes.set(key, keyAt);
    at = putVarint(bytes, keyAt + keyBytes, values.sizeBytes);
    view.setUint32(at + WRITER_AT, writerId, true);
    view.setFloat64(at + SEQUENCE_AT, sequence, true);
    view.setFloat64(at + PLANNED_AT, plannedMs, true);
    values.write(bytes, view, at, this.partition, keyAt, keyAt + keyBytes);
    // The record ends with its number of headers, which is 0.
    this.length = putVarint(bytes, at + values.sizeBytes, 0);
    this.plannedMs.push(plannedMs);
  }

  /** Compresses the batch and writes its header. `baseSequence` is Kafka's producer sequence number, which counts aborted records too. */
  seal(baseSequence: number): void {
    const { codec, codecs, isTransactional, producerId, producerEpoch } = this.#format;
    if (codec !== 0) {
      const compressed = compress(codec, this.#memory.subarray(header.BATCH_HEADER_BYTES, this.length), codecs);
      if (header.BATCH_HEADER_BYTES + compressed.length > this.#memory.length) this.#grow(header.BATCH_HEADER_BYTES + compressed.length);
      this.#memory.set(compressed, header.BATCH_HEADER_BYTES);
      this.length = header.BATCH_HEADER_BYTES + compressed.length;
    }
    const [view, count, timestamp] = [this.#view, this.plannedMs.length, BigInt(this.timestampMs)];
    view.setBigInt64(0, 0n);
    view.setInt32(header.LENGTH_AT, this.length - header.BATCH_LOG_OVERHEAD);
    view.setInt32(header.LEADER_EPOCH_AT, -1);
    view.setInt8(header.MAGIC_AT, header.BATCH_MAGIC);
    view.setInt16(header.ATTRIBUTES_AT, codec | (isTransactional ? header.TRANSACTIONAL_BIT : 0));
    view.setInt32(header.LAST_OFFSET_DELTA_AT, count - 1);
    view.setBigInt64(header.BASE_TIMESTAMP_AT, timestamp);
    view.setBigInt64(header.MAX_TIMESTAMP_AT, timestamp);
    view.setBigInt64(header.PRODUCER_ID_AT, producerId);
    view.setInt16(header.PRODUCER_EPOCH_AT, producerEpoch);
    view.setInt32(header.BASE_SEQUENCE_AT, baseSequence);
    view.setInt32(header.RECORD_COUNT_AT, count);
    header.patchCrc(this.#memory, 0, codecs.crc32c);
    this.sealed = this.#memory.subarray(0, this.length);
  }

  /** Returns the batch's memory to the buffer pool. Call it only when no Produce request can still read that memory. */
  free(): void {
    this.#format.pool.give(this.#memory);
  }

  #grow(neededBytes: number): void {
    const { pool, maxBytes } = this.#format;
    const larger = pool.take(Math.max(neededBytes, Math.min(4 * this.#memory.length, maxBytes)));
    larger.set(this.#memory.subarray(0, this.length));
    pool.give(this.#memory);
    this.#memory = larger;
    this.#view = viewOf(larger);
  }
}

const toZigzag = (value: number): number => (value << 1) ^ (value >> 31);
const measureVarint = (value: number): number => Math.max(1, Math.ceil((32 - Math.clz32(toZigzag(value))) / 7));

/** Returns the index after the varint. */
function putVarint(bytes: Uint8Array, from: number, value: number): number {
  let [at, rest] = [from, toZigzag(value)];
  for (; rest >= 0x80; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
  bytes[at] = rest;
  return at + 1;
}
