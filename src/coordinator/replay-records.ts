/**
 * Replays the records of one stored batch while a coordinator loads. An unreadable record is skipped. Otherwise anyone who may write to an
 * internal topic could stop its coordinator for good.
 */
import { CODEC_NONE, type StoredBatch } from "../partition/batch/batch-layout.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import { DecodeError } from "../protocol/codec-error.ts";
import { COMPRESSION_MASK } from "../protocol/record-batch.ts";
import { type DecodedRecord, iterateRecords } from "../protocol/records.ts";

/** The most memory that one batch may take after decompression. */
const MAX_DECOMPRESSED_BYTES = 128 * 1024 * 1024;

/** Reports that the record at `offset` is skipped. If `isRest` is true, the rest of its batch is skipped too. */
export type SetAside = (offset: number, reason: string, isRest: boolean) => void;

export interface ReplayOptions {
  /** Records below this offset are skipped. */
  readonly fromOffset: number;
  readonly decompress: Decompress;
  /** Applies one record to the coordinator's state. It must leave the state unchanged if it throws a DecodeError. */
  replay(record: DecodedRecord): void;
  readonly setAside: SetAside;
}

/** Calls `replay` for each record of `batch`, which lies in `bytes`. Unreadable records are reported to `setAside`. */
export function replayRecords(bytes: Uint8Array, batch: StoredBatch, { fromOffset, decompress, replay, setAside }: ReplayOptions): void {
  const codec = batch.attributes & COMPRESSION_MASK;
  const expand =
    codec === CODEC_NONE
      ? undefined
      : (_: number, payload: Uint8Array) => decompress(codec, payload, 0, payload.length, MAX_DECOMPRESSED_BYTES);
  let next = Math.max(batch.baseOffset, fromOffset);
  orSetAside(
    () => {
      for (const record of iterateRecords(bytes, batch.start, expand)) {
        const offset = Number(record.offset);
        if (offset < fromOffset) continue;
        orSetAside(
          () => replay(record),
          (reason) => setAside(offset, reason, false),
        );
        next = offset + 1;
      }
    },
    (reason) => setAside(next, reason, true),
  );
}

export function orSetAside(read: () => void, setAside: (reason: string) => void): void {
  try {
    read();
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    setAside(error.message);
  }
}
