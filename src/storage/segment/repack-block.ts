/**
 * Packs record batches into new blocks and segment objects, for merging and log compaction. It takes its memory from a buffer pool, and
 * runs in background jobs, off the event loop.
 */
import type { BufferPool } from "../../base/buffer-pool.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { BlockJobs } from "../../base/jobs.ts";
import { DataBlock, rawBlockBytes } from "./data-block.ts";
import { CODEC_NONE, CODEC_ZSTD } from "./segment-format.ts";
import type { FinishedBlock, SegmentWriter } from "./segment-writer.ts";

/**
 * The smallest block that is stored in a pooled buffer. Smaller blocks are allocated normally, so that the pool's list of buffers stays
 * short.
 */
export const POOLED_FROM_BYTES = 64 * 1024;

/**
 * How long the buffer pool of merging and log compaction keeps unused memory. It is longer than the pause between two objects at the
 * default rate limit of merging.
 */
export const REWRITE_MEMORY_IDLE_MS = 2_000;

export interface RepackOptions {
  readonly jobs: BlockJobs;
  readonly zstdLevel: number;
  readonly buffers: BufferPool;
}

export interface RepackedBatch {
  readonly bytes: Uint8Array;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly maxTimestampMs: number;
}

export interface RepackedBlock extends FinishedBlock {
  /** The pooled buffer that contains `stored`. It is undefined for a small block, which uses no pooled buffer. */
  readonly memory?: Uint8Array | undefined;
}

/**
 * Builds a new block from record batches. The block is compressed if `isCompressionWanted` is true and compression makes it smaller. The
 * batches are copied before the promise is returned, so the caller can reuse their memory at once.
 */
export async function repackBlock(
  batches: readonly RepackedBatch[],
  leaderEpoch: number,
  isCompressionWanted: boolean,
  { jobs, zstdLevel, buffers }: RepackOptions,
): Promise<RepackedBlock> {
  const payloadBytes = batches.reduce((sum, { bytes }) => sum + bytes.length, 0);
  const rawBytes = rawBlockBytes(batches.length, payloadBytes);
  const memory = buffers.take(rawBytes);
  const raw = DataBlock.create(batches.length, payloadBytes, memory);
  for (const [at, { bytes, baseOffset, lastOffset, maxTimestampMs }] of batches.entries()) {
    raw.bytes.set(bytes, raw.addBatch(at, baseOffset, lastOffset, maxTimestampMs, bytes.length));
  }
  const span = Uint32Array.of(0, rawBytes);
  if (isCompressionWanted) await jobs.zstdCompressBlocks(raw.bytes, span, zstdLevel, 1);
  const storedBytes = span[1]!;
  const isKept = storedBytes === rawBytes && rawBytes >= POOLED_FROM_BYTES;
  const stored = isKept ? { stored: raw.bytes, memory } : copyStored(memory.subarray(0, storedBytes), buffers);
  if (!isKept) buffers.give(memory);
  const newest = batches.reduce((found, batch) => (batch.maxTimestampMs > found.maxTimestampMs ? batch : found));
  return {
    ...stored,
    codec: storedBytes === rawBytes ? CODEC_NONE : CODEC_ZSTD,
    rawBytes,
    batchCount: batches.length,
    leaderEpoch,
    baseOffset: batches[0]!.baseOffset,
    endOffset: batches.at(-1)!.lastOffset + 1,
    maxTimestampMs: newest.maxTimestampMs,
    maxTimestampBaseOffset: newest.baseOffset,
  };
}

function copyStored(bytes: Uint8Array, buffers: BufferPool): Pick<RepackedBlock, "stored" | "memory"> {
  if (bytes.length < POOLED_FROM_BYTES) return { stored: copyBytes(bytes) };
  const memory = buffers.take(bytes.length);
  memory.set(bytes);
  return { stored: memory.subarray(0, bytes.length), memory };
}

/**
 * Adds a block to the object that `writer` builds, and returns the block's buffer to the pool. The block's `stored` bytes must not be read
 * afterwards.
 */
export function moveBlock({ memory, ...block }: RepackedBlock, writer: SegmentWriter, buffers: BufferPool): void {
  writer.addBlock(block);
  if (memory !== undefined) buffers.give(memory);
}
