/** Reads a range of one partition batch by batch, and holds one fetch at a time. Batches without records are left out. */
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf, nonRetryable, Trouble } from "../../base/trouble.ts";
import { type BlockCodecs, decompress } from "../../protocol/compression.ts";
import {
  BASE_SEQUENCE_AT,
  BATCH_CRC_START,
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  batchAttributes,
  batchMagic,
  batchProducerId,
  batchRecordCount,
  batchSizeBytes,
  COMPRESSION_MASK,
  CONTROL_BIT,
  CRC_AT,
  LEADER_EPOCH_AT,
  MAGIC_AT,
  PRODUCER_EPOCH_AT,
  TRANSACTIONAL_BIT,
} from "../../protocol/record-batch.ts";
import { type DecodedRecord, iterateRecords } from "../../protocol/records.ts";
import { type FetchedBatch, listBatches } from "../consumer.ts";
import type { ClusterView } from "./cluster-view.ts";

export interface Codecs {
  readonly blocks: BlockCodecs;
  readonly crc32c: Crc32c;
}

export interface LogBatch {
  readonly bytes: Uint8Array;
  readonly baseOffset: number;
  readonly nextOffset: number;
  /**
   * The batch's transaction status. Batches outside transactions count as "committed", and "marker" is a control batch. "open" is a
   * transactional batch beyond the last stable offset, as that offset was before the fetch.
   */
  readonly kind: "committed" | "aborted" | "open" | "marker";
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly leaderEpoch: number;
  readonly codec: number;
}

export interface LogRange {
  readonly topic: string;
  readonly partition: number;
  readonly start: number;
  readonly stable: number;
  readonly end: number;
}

/** The error code that a `LogCursor` throws if the log no longer has the next offset to read. */
export const OUT_OF_LOG = "offset-out-of-range";

const MAX_EMPTY_ANSWERS = 10;
const MAX_CONTENT_BYTES = 256 * 1024 * 1024;

export class LogCursor {
  readonly #view: ClusterView;
  readonly #range: LogRange;
  #position: number;
  /** The batches that were fetched but not yet returned. They are in reverse order, so that `pop` gives the next one. */
  #batches: LogBatch[] = [];

  constructor(view: ClusterView, range: LogRange) {
    this.#view = view;
    this.#range = range;
    this.#position = range.start;
  }

  /**
   * Returns the next record batch of the offset range, or undefined after the last. The first batch may begin below the range. Rejects with
   * a Trouble.
   */
  async next(): Promise<LogBatch | undefined> {
    for (let emptyAnswers = 0; this.#batches.length === 0 && this.#position < this.#range.end;) {
      const position = this.#position;
      await this.#fetch();
      emptyAnswers = this.#position > position ? 0 : emptyAnswers + 1;
      if (emptyAnswers === MAX_EMPTY_ANSWERS) throw this.#trouble("log-unreadable", "sends no records");
    }
    return this.#batches.pop();
  }

  async #fetch(): Promise<void> {
    const { topic, partition, stable, end } = this.#range;
    const isCommitted = this.#position < stable;
    const fetched = await this.#view.fetch(topic, partition, this.#position, isCommitted);
    if (fetched === undefined) throw this.#trouble(OUT_OF_LOG, "no longer has the records");
    if (fetched.records instanceof Uint8Array && !isFramed(fetched.records))
      throw this.#trouble("log-unreadable", "sends a damaged batch, or one of format 0 or 1,");
    for (const batch of listBatches(fetched)) {
      if (batch.nextOffset <= this.#position) continue;
      this.#position = Number(batch.nextOffset);
      if (batch.baseOffset < end && batchRecordCount(batch.bytes, 0) !== 0) this.#batches.push(describeBatch(batch, isCommitted));
    }
    this.#batches.reverse();
  }

  #trouble(code: string, what: string): Trouble {
    const { topic, partition } = this.#range;
    return nonRetryable(code, `${this.#view.title} ${what} at offset ${this.#position} of ${topic}-${partition}`);
  }
}

function isFramed(records: Uint8Array): boolean {
  for (let at = 0; at + MAGIC_AT < records.length; at += batchSizeBytes(records, at))
    if (batchSizeBytes(records, at) < BATCH_HEADER_BYTES || batchMagic(records, at) !== BATCH_MAGIC) return false;
  return true;
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

function describeBatch({ bytes, baseOffset, nextOffset, isHidden }: FetchedBatch, isCommitted: boolean): LogBatch {
  const attributes = batchAttributes(bytes, 0);
  const isOpen = !isCommitted && (attributes & TRANSACTIONAL_BIT) !== 0;
  const view = viewOf(bytes);
  return {
    bytes,
    baseOffset: Number(baseOffset),
    nextOffset: Number(nextOffset),
    kind: (attributes & CONTROL_BIT) !== 0 ? "marker" : isOpen ? "open" : isHidden ? "aborted" : "committed",
    producerId: batchProducerId(bytes, 0),
    producerEpoch: view.getInt16(PRODUCER_EPOCH_AT),
    baseSequence: view.getInt32(BASE_SEQUENCE_AT),
    leaderEpoch: view.getInt32(LEADER_EPOCH_AT),
    codec: attributes & COMPRESSION_MASK,
  };
}

export function hasValidCrc({ bytes }: LogBatch, { crc32c }: Codecs): boolean {
  return crc32c(bytes, BATCH_CRC_START, bytes.length) >>> 0 === viewOf(bytes).getUint32(CRC_AT);
}

/** Decodes a batch, and returns its records from the offset `from` on. Throws the Trouble "batch-damaged" if it cannot be decoded. */
export function decodeBatch({ bytes, baseOffset }: LogBatch, from: number, { blocks }: Codecs): DecodedRecord[] {
  try {
    const records = iterateRecords(bytes, 0, (codec, payload) => decompress(codec, payload, MAX_CONTENT_BYTES, blocks));
    return [...records].filter(({ offset }) => offset >= from);
  } catch (cause) {
    const message = `the batch at offset ${baseOffset} cannot be decoded: ${messageOf(cause)}`;
    throw new Trouble({ code: "batch-damaged", message, retryable: false, cause });
  }
}

export function isSameBytes(left: Uint8Array | null, right: Uint8Array | null): boolean {
  return left === null || right === null ? left === right : Buffer.compare(left, right) === 0;
}
