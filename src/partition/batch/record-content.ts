/** The interfaces for decompressing, scanning and recompressing a record batch. `api/produce/content-codecs.ts` implements them. */

/** The summary of the records of a well-formed batch. */
export interface RecordScan {
  /** The highest timestamp, or -1 if no record has one. */
  readonly maxTimestampMs: number;
  /** The lowest timestamp, or Infinity if no record has one. */
  readonly minTimestampMs: number;
  readonly keyless: number;
  readonly longestRecordBytes: number;
  /** The size of all records after decompression. */
  readonly contentBytes: number;
}

/**
 * Scans the records in bytes[start, end) quickly. Returns undefined if anything about them is unusual, and the caller then checks them one
 * by one. `codec` is 0..4, and `baseTimestampMs` is a safe integer.
 */
export type ScanRecords = (
  codec: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  count: number,
  baseTimestampMs: number,
  maxContentBytes: number,
) => RecordScan | undefined;

/**
 * Compresses a batch's records. `codec` is Kafka's compression type id, from 0 to 4. `level` is the codec's compression level, or undefined
 * for Kafka's default.
 */
export type Compress = (codec: number, content: Uint8Array, level: number | undefined) => Uint8Array;

/**
 * Returns the compressed records in the same codec, and in a form that all clients decode. Returns undefined if they have such a form
 * already. `codec` is 1..4, and `Decompress` must have accepted the payload.
 */
export type MakePortable = (codec: number, payload: Uint8Array) => Uint8Array | undefined;

/** Decompresses a batch's records. Throws if they are corrupt or larger than `maxBytes`. `codec` is 1..4. The caller owns the result. */
export type Decompress = (codec: number, bytes: Uint8Array, start: number, end: number, maxBytes: number) => Uint8Array;

/** The maximum decompressed size of a batch. It bounds the memory wherever a batch's whole content is needed. */
export const MAX_DECOMPRESSED_BATCH_BYTES = 128 * 1024 * 1024;
