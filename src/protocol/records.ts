/**
 * Decodes and encodes the individual records in a batch of magic 2, for tools, internal topics and tests. The Produce and Fetch paths do
 * not use it.
 *
 * A record has a varint length, int8 attributes, a varlong timestampDelta and a varint offsetDelta. Its key and its value follow, each as a
 * varint length (-1 for null) and bytes. Then comes a varint count of headers. Each header has a UTF-8 key and a nullable value, in the
 * same encoding.
 */
import type { Crc32c } from "../base/crc32c.ts";
import { tryDecodeUtf8 } from "../base/text/text-file.ts";
import { setInt32 } from "./big-endian.ts";
import { DecodeError } from "./codec-error.ts";
import { Reader } from "./reader.ts";
import {
  BATCH_HEADER_BYTES,
  batchAttributes,
  batchBaseOffset,
  batchBaseTimestamp,
  batchEnd,
  batchMaxTimestamp,
  batchRecordCount,
  COMPRESSION_MASK,
  CONTROL_BIT,
  DELETE_HORIZON_BIT,
  LENGTH_AT,
  LOG_APPEND_TIME_BIT,
  patchCrc,
  TRANSACTIONAL_BIT,
} from "./record-batch.ts";
import { ScratchWriter } from "./scratch-writer.ts";
import { uvarintSize, type Writer } from "./writer.ts";

export interface RecordHeader {
  readonly key: string;
  /** The raw bytes of a header name that is not UTF-8. If present, they are written instead of `key`. */
  readonly keyBytes?: Uint8Array;
  readonly value: Uint8Array | null;
}

export interface DecodedRecord {
  readonly offset: bigint;
  /** The record's timestamp in milliseconds. In a batch with LogAppendTime, it is the batch's append time. */
  readonly timestamp: bigint;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

/** The minimum size of a record: length, attributes, two deltas, key and value length, and header count. */
const MIN_RECORD_BYTES = 7;

/** Decompresses a batch's payload. `compression.ts` implements it. */
export type Decompress = (codec: number, payload: Uint8Array) => Uint8Array;

/**
 * Yields the records of the batch that begins at `at`. Keys and values are views, not copies. Throws a DecodeError if the batch is
 * malformed, if it is compressed and no `decompress` is given, or if a record has more than `maxHeaders` headers.
 */
export function* iterateRecords(
  bytes: Uint8Array,
  at: number,
  decompress?: Decompress,
  maxHeaders = Number.POSITIVE_INFINITY,
): Generator<DecodedRecord> {
  const { reader, count, baseOffset, baseTimestamp, appendTime } = openBatch(bytes, at, decompress);
  for (let i = 0; i < count; i++) {
    const length = reader.readVarint();
    if (length < 0 || length > reader.remaining) throw new DecodeError(`record of ${length} bytes, ${reader.remaining} left`);
    const end = reader.pos + length;
    reader.readInt8();
    const timestamp = BigInt.asIntN(64, baseTimestamp + reader.readVarlong());
    const offset = baseOffset + BigInt(reader.readVarint());
    const { key, value, headers } = readBody(reader, end, maxHeaders);
    yield { offset, timestamp: appendTime ?? timestamp, key, value, headers };
  }
  reader.expectEnd();
}

export interface OpenBatch {
  /** A reader that is positioned at the first record. */
  readonly reader: Reader;
  readonly count: number;
  readonly baseOffset: bigint;
  readonly baseTimestamp: bigint;
  readonly appendTime: bigint | undefined;
}

export function openBatch(bytes: Uint8Array, at: number, decompress?: Decompress): OpenBatch {
  const end = batchEnd(bytes, at);
  const attributes = batchAttributes(bytes, at);
  const codec = attributes & COMPRESSION_MASK;
  let payload = bytes.subarray(at + BATCH_HEADER_BYTES, end);
  if (codec !== 0) {
    if (decompress === undefined) throw new DecodeError(`batch at ${at} is compressed with codec ${codec}`);
    payload = decompress(codec, payload);
  }
  const count = batchRecordCount(bytes, at);
  if (count < 0 || count * MIN_RECORD_BYTES > payload.length) throw new DecodeError(`${count} records in ${payload.length} bytes`);
  const appendTime = (attributes & LOG_APPEND_TIME_BIT) === 0 ? undefined : batchMaxTimestamp(bytes, at);
  return {
    reader: new Reader(payload),
    count,
    baseOffset: batchBaseOffset(bytes, at),
    baseTimestamp: batchBaseTimestamp(bytes, at),
    appendTime,
  };
}

export type RecordBody = Pick<DecodedRecord, "key" | "value" | "headers">;

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Reads a record's key, value and headers. The reader must be just after the offset delta, and `end` is the end of the record. */
export function readBody(reader: Reader, end: number, maxHeaders: number): RecordBody {
  const key = readVarBytes(reader);
  const value = readVarBytes(reader);
  const headerCount = reader.readVarint();
  if (headerCount < 0 || headerCount > Math.min(reader.remaining, maxHeaders)) throw new DecodeError(`${headerCount} record headers`);
  const headers: RecordHeader[] = [];
  for (let i = 0; i < headerCount; i++) {
    const name = readVarBytes(reader);
    if (name === null) throw new DecodeError("record header without a key");
    const header = { key: UTF8.decode(name), value: readVarBytes(reader) };
    headers.push(header.key.includes("\uFFFD") && tryDecodeUtf8(name) === undefined ? { ...header, keyBytes: name } : header);
  }
  if (reader.pos !== end) throw new DecodeError(`record ends at ${reader.pos}, its length says ${end}`);
  return { key, value, headers };
}

function readVarBytes(reader: Reader): Uint8Array | null {
  const length = reader.readVarint();
  return length < 0 ? null : reader.readRaw(length);
}

export interface RecordInput {
  /** The record's timestamp in milliseconds. */
  readonly timestamp: bigint;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers?: readonly RecordHeader[];
  /** The record's offset minus the batch's base offset. The default is the record's index. */
  readonly offsetDelta?: number;
}

export interface BatchOptions {
  readonly records: readonly RecordInput[];
  readonly baseOffset?: bigint;
  readonly partitionLeaderEpoch?: number;
  readonly producerId?: bigint;
  readonly producerEpoch?: number;
  readonly baseSequence?: number;
  readonly transactional?: boolean;
  readonly control?: boolean;
  /** The append time in milliseconds. If it is set, the batch's timestamp type is LogAppendTime. */
  readonly logAppendTimeMs?: bigint;
  /** The delete horizon of log compaction in milliseconds. If it is set, it is stored in place of the base timestamp. */
  readonly deleteHorizonMs?: bigint;
  readonly codec?: { readonly id: number; readonly compress: (payload: Uint8Array) => Uint8Array };
}

const NO_HEADERS: readonly RecordHeader[] = [];
const scratch = new ScratchWriter();

/** Builds a complete record batch, as Kafka's MemoryRecordsBuilder does. It needs at least one record. */
export function buildBatch(options: BatchOptions, crc32c: Crc32c): Uint8Array {
  const { records, codec } = options;
  const baseTimestamp = options.deleteHorizonMs ?? records[0]?.timestamp ?? -1n;
  let maxTimestamp = -1n;
  for (const { timestamp } of records) if (timestamp > maxTimestamp) maxTimestamp = timestamp;
  const writer = scratch.take();
  writer.writeInt64(options.baseOffset ?? 0n);
  // The length is filled in at the end.
  writer.writeInt32(0);
  writer.writeInt32(options.partitionLeaderEpoch ?? -1);
  writer.writeInt8(2);
  writer.writeUint32(0);
  writer.writeInt16(attributesOf(options));
  writer.writeInt32(records.at(-1)?.offsetDelta ?? Math.max(records.length - 1, 0));
  writer.writeInt64(baseTimestamp);
  writer.writeInt64(options.logAppendTimeMs ?? maxTimestamp);
  writer.writeInt64(options.producerId ?? -1n);
  writer.writeInt16(options.producerEpoch ?? -1);
  writer.writeInt32(options.baseSequence ?? -1);
  writer.writeInt32(records.length);
  for (let index = 0; index < records.length; index++) writeRecord(writer, records[index]!, baseTimestamp, index);
  let batch = scratch.finish(writer);
  if (codec !== undefined)
    batch = Buffer.concat([batch.subarray(0, BATCH_HEADER_BYTES), codec.compress(batch.subarray(BATCH_HEADER_BYTES))]);
  setInt32(batch, LENGTH_AT, batch.length - LENGTH_AT - 4);
  patchCrc(batch, 0, crc32c);
  return batch;
}

function attributesOf(options: BatchOptions): number {
  return (
    (options.codec?.id ?? 0) |
    (options.logAppendTimeMs === undefined ? 0 : LOG_APPEND_TIME_BIT) |
    (options.transactional === true ? TRANSACTIONAL_BIT : 0) |
    (options.control === true ? CONTROL_BIT : 0) |
    (options.deleteHorizonMs === undefined ? 0 : DELETE_HORIZON_BIT)
  );
}

function writeRecord(writer: Writer, record: RecordInput, baseTimestamp: bigint, index: number): void {
  const { timestamp, key, value, headers = NO_HEADERS, offsetDelta = index } = record;
  const timestampDelta = timestamp === baseTimestamp ? 0n : BigInt.asIntN(64, timestamp - baseTimestamp);
  let sizeBytes = 1 + varlongSize(timestampDelta) + varintSize(offsetDelta) + varBytesSize(key?.length) + varBytesSize(value?.length);
  for (const header of headers)
    sizeBytes += varBytesSize(header.keyBytes?.length ?? Buffer.byteLength(header.key)) + varBytesSize(header.value?.length);
  writer.writeVarint(sizeBytes + varintSize(headers.length));
  writer.writeInt8(0);
  // A timestamp delta of 0 is written as a plain zero byte, because `writeVarlong` uses bigint operations, which each allocate memory.
  if (timestampDelta === 0n) writer.writeInt8(0);
  else writer.writeVarlong(timestampDelta);
  writer.writeVarint(offsetDelta);
  writeVarBytes(writer, key);
  writeVarBytes(writer, value);
  writer.writeVarint(headers.length);
  for (const header of headers) {
    writeVarBytes(writer, header.keyBytes ?? Buffer.from(header.key));
    writeVarBytes(writer, header.value);
  }
}

/** Returns the encoded size of a signed varint, which is that of the unsigned varint of its zigzag form. */
function varintSize(value: number): number {
  return uvarintSize(((value << 1) ^ (value >> 31)) >>> 0);
}

function varlongSize(value: bigint): number {
  let sizeBytes = 1;
  for (let rest = value; rest > 63n || rest < -64n; rest >>= 7n) sizeBytes++;
  return sizeBytes;
}

/** Returns the encoded size of `length` bytes with their varint length. An undefined length stands for null. */
function varBytesSize(length: number | undefined): number {
  return length === undefined ? 1 : varintSize(length) + length;
}

function writeVarBytes(writer: Writer, value: Uint8Array | null): void {
  writer.writeVarint(value === null ? -1 : value.length);
  if (value !== null) writer.writeRaw(value);
}
