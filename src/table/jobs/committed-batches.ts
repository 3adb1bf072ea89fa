/**
 * Selects the record batches for an Iceberg table as a `read_committed` consumer does. Transaction markers, aborted batches and empty
 * batches are left out. The functions work in short time slices, so that they do not block the event loop.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import { isLossBatch } from "../../partition/batch/empty-batch.ts";
import { type AbortedTransaction, makeAbortedSearch } from "../../partition/producers/aborted-transactions.ts";
import { getUint32, viewOf } from "../../protocol/big-endian.ts";
import {
  BATCH_CRC_START,
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  batchMagic,
  CONTROL_BIT,
  CRC_AT,
  TRANSACTIONAL_BIT,
} from "../../protocol/record-batch.ts";
import type { RecordsSlice } from "../../storage/types.ts";

const PIECE_BYTES = 512 * 1024;
const BATCHES_PER_CHECK = 256;

export interface CommittedBatches {
  readonly bytes: Uint8Array;
  /** Three numbers for each batch: its first offset, the offset after it, and its count of records. */
  readonly spans: readonly number[];
  /** The offset after the records that were read, or the offset of the first damaged batch. */
  readonly to: number;
  readonly damage: string | undefined;
  /** The ranges of offsets that the source cluster of a cluster link had deleted before they were copied. */
  readonly losses: readonly { readonly from: number; readonly to: number }[];
}

/** Copies the records of `slice` into `target`, and loads them from storage where necessary. Rejects with a Trouble. */
export async function copySlice(slice: RecordsSlice, target: Uint8Array, slices: TimeSlices): Promise<void> {
  for (let at = 0; at < slice.sizeBytes;) {
    const length = Math.min(PIECE_BYTES, slice.sizeBytes - at);
    if (slice.tryCopy(at, length, target, at)) at += length;
    else await slice.load();
    if (slices.isOver) await slices.next();
  }
}

/**
 * Verifies the batches in `bytes`, which cover the offsets [from, to). The batches of committed records are moved to the start of `bytes`.
 */
export async function keepCommitted(
  bytes: Uint8Array,
  { from, to, aborted }: { readonly from: number; readonly to: number; readonly aborted: readonly AbortedTransaction[] },
  crc32c: Crc32c,
  slices: TimeSlices,
): Promise<CommittedBatches> {
  const view = viewOf(bytes);
  const isAborted = makeAbortedSearch(aborted);
  const spans: number[] = [];
  const losses: { from: number; to: number }[] = [];
  let keptBytes = 0;
  let nextOffset = from;
  const end = (damage?: string) => ({
    bytes: bytes.subarray(0, keptBytes),
    spans,
    to: damage === undefined ? to : nextOffset,
    damage,
    losses,
  });
  for (let at = 0, count = 1; at < bytes.length; count++) {
    if (bytes.length - at < BATCH_HEADER_BYTES || batchMagic(bytes, at) !== BATCH_MAGIC) return end("it has no header");
    const batch = readStoredBatch(view, at);
    const { baseOffset, lastOffset, attributes, recordCount } = batch;
    if (batch.end < at + BATCH_HEADER_BYTES || batch.end > bytes.length) return end("its length is wrong");
    let crc = 0;
    for (let start = at + BATCH_CRC_START; start < batch.end; start += PIECE_BYTES) {
      crc = crc32c(bytes, start, Math.min(batch.end, start + PIECE_BYTES), crc);
      if (start + PIECE_BYTES < batch.end && slices.isOver) await slices.next();
    }
    if (crc !== getUint32(bytes, at + CRC_AT)) return end("its CRC is wrong");
    // The base offset is checked separately, because the CRC of a Kafka record batch does not cover it.
    if ((at > 0 && baseOffset < nextOffset) || lastOffset < nextOffset || lastOffset >= to) return end("its offsets are wrong");
    if (isLossBatch(batch)) losses.push({ from: nextOffset, to: lastOffset + 1 });
    const isOmitted = (attributes & CONTROL_BIT) !== 0 || ((attributes & TRANSACTIONAL_BIT) !== 0 && isAborted(batch));
    if (recordCount > 0 && !isOmitted) {
      if (keptBytes < at) bytes.copyWithin(keptBytes, at, batch.end);
      keptBytes += batch.end - at;
      spans.push(baseOffset, lastOffset + 1, recordCount);
    }
    nextOffset = lastOffset + 1;
    at = batch.end;
    if (count % BATCHES_PER_CHECK === 0 && slices.isOver) await slices.next();
  }
  return end();
}

/**
 * Returns the lowest and the highest possible number of records that the batches have in [from, to). The two differ only if `from` or `to`
 * lies inside a compacted batch.
 */
export function countRecords(spans: readonly number[], from: number, to: number): { readonly least: number; readonly most: number } {
  let [least, most] = [0, 0];
  for (let at = 0; at < spans.length; at += 3) {
    const inside = Math.max(0, Math.min(to, spans[at + 1]!) - Math.max(from, spans[at]!));
    const outside = spans[at + 1]! - spans[at]! - inside;
    least += Math.max(0, spans[at + 2]! - outside);
    most += Math.min(spans[at + 2]!, inside);
  }
  return { least, most };
}
