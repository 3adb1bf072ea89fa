/** Iterates over and copies the record batches that storage returns. */
import { assert } from "../../base/assert.ts";
import { getInt16, viewOf } from "../../protocol/big-endian.ts";
import { ATTRIBUTES_AT, BATCH_HEADER_BYTES, CONTROL_BIT } from "../../protocol/record-batch.ts";
import type { RecordsSlice } from "../../storage/types.ts";
import { readStoredBatch, type StoredBatch } from "./batch-layout.ts";

/** Calls `visit` for each batch of `bytes`, which holds whole batches. */
export function forEachBatch(bytes: Uint8Array, view: DataView, visit: (batch: StoredBatch) => void): void {
  for (let at = 0; at < bytes.length;) {
    const batch = readStoredBatch(view, at);
    assert(batch.end > at && batch.end <= bytes.length, "a stored batch is cut off");
    visit(batch);
    at = batch.end;
  }
}

/**
 * The number of bytes that are copied from the start of each batch to read its header. That is also enough for a whole control batch, as
 * Kafka and Weir write them.
 */
const HEADER_COPY_BYTES = 128;

/**
 * Visits the headers of a slice's batches without copying their records, except those of control batches. `bytes` holds the batch at
 * `batch.start` during the visit. The caller must still release the slice. Rejects with a Trouble.
 */
export async function forEachHeader(slice: RecordsSlice, visit: (batch: StoredBatch, bytes: Uint8Array) => void): Promise<void> {
  const header = new Uint8Array(HEADER_COPY_BYTES);
  const view = viewOf(header);
  for (let at = 0; at < slice.sizeBytes;) {
    const length = Math.min(HEADER_COPY_BYTES, slice.sizeBytes - at);
    if (!slice.tryCopy(at, length, header, 0)) await copyLoaded(slice, at, header.subarray(0, length));
    const batch = readStoredBatch(view, 0);
    assert(batch.end >= BATCH_HEADER_BYTES && at + batch.end <= slice.sizeBytes, "a stored batch is cut off");
    let bytes = header;
    if ((batch.attributes & CONTROL_BIT) !== 0 && batch.end > length) {
      bytes = new Uint8Array(batch.end);
      if (!slice.tryCopy(at, batch.end, bytes, 0)) await copyLoaded(slice, at, bytes);
    }
    visit(batch, bytes);
    at += batch.end;
  }
}

/**
 * Returns the length of the head of the batch at [start, end), which is what the replay of producer state needs of it. That is its header,
 * or all of a control batch.
 */
export function countHeadBytes(bytes: Uint8Array, start: number, end: number): number {
  const isControl = end - start > BATCH_HEADER_BYTES && (getInt16(bytes, start + ATTRIBUTES_AT) & CONTROL_BIT) !== 0;
  return isControl ? end - start : Math.min(BATCH_HEADER_BYTES, end - start);
}

/** Calls `visit` for each batch of `heads`, which holds whole heads. `batch.end` may lie beyond its head. */
export function forEachHead(heads: Uint8Array, visit: (batch: StoredBatch) => void): void {
  const view = viewOf(heads);
  for (let at = 0; at < heads.length;) {
    const batch = readStoredBatch(view, at);
    assert(batch.end - at >= BATCH_HEADER_BYTES, "a stored batch is cut off");
    visit(batch);
    at += countHeadBytes(heads, at, batch.end);
  }
}

async function copyLoaded(slice: RecordsSlice, from: number, target: Uint8Array): Promise<void> {
  await slice.load();
  assert(slice.tryCopy(from, target.length, target, 0), "a loaded slice cannot be copied");
}

/** Returns a private copy of a slice's bytes. The caller must still release the slice. Rejects with a Trouble. */
export async function copySlice(slice: RecordsSlice): Promise<Uint8Array> {
  const bytes = new Uint8Array(slice.sizeBytes);
  if (slice.sizeBytes > 0 && !slice.tryCopy(0, bytes.length, bytes, 0)) await copyLoaded(slice, 0, bytes);
  return bytes;
}
