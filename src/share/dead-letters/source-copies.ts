/**
 * Reads the keys and values of failed records, to copy them to a dead-letter topic. It caches the last batch that it has read, because
 * adjacent records often fail together.
 */
import { Trouble } from "../../base/trouble.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { copySlice } from "../../partition/batch/stored-batches.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { iterateRecords } from "../../protocol/records.ts";
import { countCopyBytes, type RecordCopy } from "./letter-records.ts";

/** The maximum size of a copied key and value. In base64, a larger copy would come close to the largest frame between brokers. */
export const MAX_COPY_BYTES = 8 * 1024 * 1024;
export const MAX_CONTENT_BYTES = 32 * 1024 * 1024;

export class SourceCopies {
  readonly #log: PartitionLog;
  readonly #decompress: Decompress;
  /** The keys and values of the batch that was read last, by offset. It has all records from `#fromOffset` to below `#nextOffset`. */
  readonly #records = new Map<number, RecordCopy>();
  #fromOffset = 0;
  #nextOffset = 0;

  constructor(log: PartitionLog, decompress: Decompress) {
    this.#log = log;
    this.#decompress = decompress;
  }

  /** Returns undefined if the record is deleted, corrupt or too large. Rejects with a Trouble that may be transient. */
  async read(offset: number): Promise<RecordCopy | undefined> {
    if (offset < this.#fromOffset || offset >= this.#nextOffset) await this.#load(offset);
    const record = this.#records.get(offset);
    if (record === undefined || countCopyBytes(record) > MAX_COPY_BYTES) return undefined;
    // The key and value are copied. A view of them would keep the whole batch in memory until the dead letter is durable.
    return { key: record.key && new Uint8Array(record.key), value: record.value && new Uint8Array(record.value) };
  }

  async #load(offset: number): Promise<void> {
    const log = this.#log;
    this.#records.clear();
    this.#fromOffset = offset;
    this.#nextOffset = offset;
    if (offset < log.logStartOffset || offset >= log.highWatermark) return;
    try {
      const bytes = await this.#readBatch(offset);
      if (bytes.length === 0) return;
      const expand = (codec: number, payload: Uint8Array) => this.#decompress(codec, payload, 0, payload.length, MAX_CONTENT_BYTES);
      for (const record of iterateRecords(bytes, 0, expand)) {
        this.#records.set(Number(record.offset), record);
        this.#fromOffset = Math.min(this.#fromOffset, Number(record.offset));
      }
    } catch (error) {
      const isFinal = error instanceof DecodeError || (error instanceof Trouble && !error.retryable && log.isServing);
      if (!isFinal) throw error;
    }
  }

  async #readBatch(offset: number): Promise<Uint8Array> {
    const limits = { endOffset: this.#log.highWatermark, maxBytes: 1, atLeastOneBatch: true };
    const slice = this.#log.tryRead(offset, limits) ?? (await this.#log.read(offset, limits));
    try {
      const bytes = await copySlice(slice);
      this.#nextOffset = slice.nextOffset;
      return bytes;
    } finally {
      slice.release();
    }
  }
}
