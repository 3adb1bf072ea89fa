/** Reads the records of one batch for an Iceberg table. A batch that a cluster link has copied may be malformed in spite of its CRC. */
import { CODEC_NONE, type StoredBatch } from "../../partition/batch/batch-layout.ts";
import { MAX_DECOMPRESSED_BATCH_BYTES } from "../../partition/batch/record-content.ts";
import { getWalkPosition, nextRecord, startWalk, walkHeaders } from "../../partition/batch/record-walk.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { type BlockCodecs, decompress } from "../../protocol/compression.ts";
import { BATCH_HEADER_BYTES, COMPRESSION_MASK, LOG_APPEND_TIME_BIT } from "../../protocol/record-batch.ts";
import type { RecordView } from "../rows/row-builder.ts";

/**
 * The maximum decompressed size of a batch's records. It is above the limit for produced batches, because a batch can grow when log
 * compaction sets its delete horizon, which rewrites each record's timestamp delta.
 */
const MAX_RECORDS_BYTES = 3 * MAX_DECOMPRESSED_BATCH_BYTES;

/** Iterates over the records of one batch. Its methods throw DecodeError if the batch is malformed. */
export class BatchRecords {
  readonly record: RecordView = {
    bytes: new Uint8Array(0),
    partition: 0,
    offset: 0,
    timestampMs: 0,
    keyStart: -1,
    keyEnd: -1,
    valueStart: -1,
    valueEnd: -1,
    headerCount: 0,
    headerBounds: new Int32Array(64),
  };
  readonly #codecs: BlockCodecs;
  #batch: StoredBatch | undefined;
  #at = 0;
  #end = 0;
  #left = 0;
  #boundCount = 0;

  constructor(codecs: BlockCodecs) {
    this.#codecs = codecs;
  }

  open(partition: number, bytes: Uint8Array, batch: StoredBatch): void {
    const { record } = this;
    const codec = batch.attributes & COMPRESSION_MASK;
    record.bytes = bytes;
    this.#at = batch.start + BATCH_HEADER_BYTES;
    this.#end = batch.end;
    if (codec !== CODEC_NONE) {
      record.bytes = decompress(codec, bytes.subarray(this.#at, this.#end), MAX_RECORDS_BYTES, this.#codecs);
      this.#at = 0;
      this.#end = record.bytes.length;
    }
    record.partition = partition;
    record.offset = batch.baseOffset - 1;
    this.#batch = batch;
    this.#left = batch.recordCount;
  }

  /** Advances to the next record. Returns false if the batch has no more. */
  next(): boolean {
    if (this.#left === 0) {
      if (this.#at !== this.#end) throw new DecodeError("it has bytes after its last record");
      return false;
    }
    const { record } = this;
    const batch = this.#batch!;
    startWalk(this.#at);
    const walked = nextRecord(record.bytes, this.#end);
    if (walked === undefined) throw new DecodeError("a record is malformed");
    this.#at = getWalkPosition();
    this.#left -= 1;
    const offset = batch.baseOffset + walked.offsetDelta;
    if (offset <= record.offset || offset > batch.lastOffset) throw new DecodeError("the offsets of its records are out of order");
    record.offset = offset;
    record.timestampMs = batch.attributes & LOG_APPEND_TIME_BIT ? batch.maxTimestampMs : batch.baseTimestampMs + walked.timestampDelta;
    record.keyStart = walked.keyLength < 0 ? -1 : walked.keyAt;
    record.keyEnd = walked.keyLength < 0 ? -1 : walked.keyAt + walked.keyLength;
    record.valueStart = walked.valueLength < 0 ? -1 : walked.valueAt;
    record.valueEnd = walked.valueLength < 0 ? -1 : walked.valueAt + walked.valueLength;
    record.headerCount = walked.headerCount;
    if (walked.headerCount === 0) return true;
    if (record.headerBounds.length < 4 * walked.headerCount) record.headerBounds = new Int32Array(4 * walked.headerCount);
    this.#boundCount = 0;
    walkHeaders(record.bytes, walked, this.#noteHeader);
    return true;
  }

  readonly #noteHeader = (keyAt: number, keyLength: number, valueAt: number, valueLength: number): void => {
    const { headerBounds } = this.record;
    headerBounds[this.#boundCount++] = keyAt;
    headerBounds[this.#boundCount++] = keyAt + keyLength;
    headerBounds[this.#boundCount++] = valueLength < 0 ? -1 : valueAt;
    headerBounds[this.#boundCount++] = valueLength < 0 ? -1 : valueAt + valueLength;
  };
}
