/**
 * The uncompressed content of one block of a segment object. It is a directory with the offsets, timestamp and length of each record batch,
 * followed by the batches (`segment-format.ts`). Merging uses this class to fill a new block, and readers use it to access a decompressed
 * one. Uploads write the directory directly into their object instead.
 */
import { assert } from "../../base/assert.ts";
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import { findFirstIndex } from "../../base/collections/lists.ts";
import { getInt64, getUint64, setInt64, setUint64 } from "./integers.ts";
import { BATCH_ENTRY_BYTES, BLOCK_HEADER_BYTES, segmentDamaged } from "./segment-format.ts";

/** Returns the uncompressed size of a block with `batchCount` record batches whose total size is `payloadBytes`. */
export function rawBlockBytes(batchCount: number, payloadBytes: number): number {
  return BLOCK_HEADER_BYTES + BATCH_ENTRY_BYTES * batchCount + payloadBytes;
}

/**
 * A function that returns whether the producer has compressed the record batch that begins at `bytes[start]`. A higher layer supplies it,
 * because storage does not know Kafka's batch header.
 */
export type IsBatchCompressed = (bytes: Uint8Array, start: number) => boolean;

/** Writes the number of record batches into the header of the block that begins at `start`. */
export function writeBatchCount(view: DataView, start: number, batchCount: number): void {
  view.setUint32(start, batchCount);
}

/**
 * Writes the offsets, timestamp and length of batch number `i` into the directory of a block. The block begins at `start`, and has `n`
 * batches.
 */
export function writeBatchEntry(
  view: DataView,
  start: number,
  n: number,
  i: number,
  baseOffset: number,
  lastOffset: number,
  maxTimestampMs: number,
  length: number,
): void {
  assert(i < n && lastOffset >= baseOffset && length > 0, "a batch fits its block");
  const columns = start + BLOCK_HEADER_BYTES;
  setUint64(view, columns + 8 * i, baseOffset);
  setUint64(view, columns + 8 * (n + i), lastOffset);
  setInt64(view, columns + 8 * (2 * n + i), maxTimestampMs);
  view.setUint32(columns + 24 * n + 4 * i, length);
}

export class DataBlock {
  readonly bytes: Uint8Array;
  readonly batchCount: number;
  readonly #view: DataView;
  /** The byte position in `bytes` at which each record batch begins. One extra entry holds the position at which the last batch ends. */
  readonly #starts: Uint32Array;

  private constructor(bytes: Uint8Array, batchCount: number) {
    this.bytes = bytes;
    this.batchCount = batchCount;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#starts = new Uint32Array(batchCount + 1);
    this.#starts[0] = BLOCK_HEADER_BYTES + BATCH_ENTRY_BYTES * batchCount;
  }

  /**
   * Creates an empty block at the start of `memory`. To fill it, call `addBatch` once for each batch in order, and copy the batch's bytes
   * to the position that it returns. `memory` need not be zeroed, because every byte of the block gets written.
   */
  static create(
    batchCount: number,
    payloadBytes: number,
    memory: Uint8Array = allocateUnfilled(rawBlockBytes(batchCount, payloadBytes)),
  ): DataBlock {
    assert(batchCount > 0, "a block holds at least one batch");
    const block = new DataBlock(memory.subarray(0, rawBlockBytes(batchCount, payloadBytes)), batchCount);
    writeBatchCount(block.#view, 0, batchCount);
    return block;
  }

  /** Writes the directory entry of batch number `i`. Returns the position in `bytes` to which the caller must copy the batch. */
  addBatch(i: number, baseOffset: number, lastOffset: number, maxTimestampMs: number, length: number): number {
    writeBatchEntry(this.#view, 0, this.batchCount, i, baseOffset, lastOffset, maxTimestampMs, length);
    const start = this.#starts[i] ?? 0;
    assert(start + length <= this.bytes.length, "the batches fit the block's size");
    this.#starts[i + 1] = start + length;
    return start;
  }

  /**
   * Opens the uncompressed bytes of a block whose checksum has been verified. Every field is still validated against the object's index,
   * because the writer may have had a bug.
   */
  static open(bytes: Uint8Array, baseOffset: number, endOffset: number, batchCount: number, objectKey: string, part: string): DataBlock {
    const damaged = (detail: string) => segmentDamaged(objectKey, part, detail);
    if (bytes.length < rawBlockBytes(1, 1)) throw damaged("too short for a directory");
    const block = new DataBlock(bytes, batchCount);
    if (block.#view.getUint32(0) !== batchCount || rawBlockBytes(batchCount, batchCount) > bytes.length)
      throw damaged("its batch count differs from the index");
    let next = baseOffset;
    for (let i = 0; i < batchCount; i += 1) {
      const base = block.baseOffset(i);
      const last = block.lastOffset(i);
      const length = block.#view.getUint32(BLOCK_HEADER_BYTES + 24 * batchCount + 4 * i);
      if (!(base >= next && last >= base) || length === 0 || Number.isNaN(block.maxTimestampMs(i)))
        throw damaged(`batch ${i} is out of place`);
      if (i === 0 && base !== baseOffset) throw damaged("its first offset differs from the index");
      next = last + 1;
      block.#starts[i + 1] = (block.#starts[i] ?? 0) + length;
      if ((block.#starts[i + 1] ?? 0) > bytes.length) throw damaged(`batch ${i} goes past its end`);
    }
    if (next !== endOffset || block.#starts[batchCount] !== bytes.length) throw damaged("its end differs from the index");
    return block;
  }

  baseOffset(i: number): number {
    return getUint64(this.#view, BLOCK_HEADER_BYTES + 8 * i);
  }
  lastOffset(i: number): number {
    return getUint64(this.#view, BLOCK_HEADER_BYTES + 8 * (this.batchCount + i));
  }
  maxTimestampMs(i: number): number {
    return getInt64(this.#view, BLOCK_HEADER_BYTES + 8 * (2 * this.batchCount + i));
  }
  /**
   * Returns the byte position in `bytes` at which batch number `i` begins. For `i` equal to `batchCount`, it returns the end of the last
   * batch.
   */
  batchStart(i: number): number {
    return this.#starts[i] ?? 0;
  }

  /** Returns the index of the batch that contains `offset`, or else of the first batch above it. Returns `batchCount` if there is none. */
  findBatch(offset: number): number {
    return findFirstIndex(0, this.batchCount, (batch) => this.lastOffset(batch) >= offset);
  }
}
