/** Verifies and decompresses one block of record batches from a segment object. Every read of a block comes through here. */
import { assert } from "../../base/assert.ts";
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { BlockJobs } from "../../base/jobs.ts";
import type { StreamId } from "../types.ts";
import { DataBlock } from "./data-block.ts";
import { CODEC_NONE, CODEC_ZSTD, segmentDamaged } from "./segment-format.ts";
import { type BlockEntry, describeBlock } from "./segment-index.ts";

/** A block of a segment object as it was downloaded, before decompression. It is plain data, so that it can be passed to another thread. */
export interface StoredBlock {
  readonly objectKey: string;
  readonly entry: BlockEntry;
  /** The block's bytes as the object stores them. This may be a view into a larger downloaded buffer. */
  readonly stored: Uint8Array;
}

/**
 * Verifies a downloaded block, and decompresses it to the start of `memory`. `memory` must have at least `entry.rawBytes`, and need not be
 * zeroed. Nobody else may use it until the call has finished. Rejects with the Trouble "segment-damaged", whose message names the block.
 */
export async function openBlock(
  stream: StreamId,
  { objectKey, entry, stored }: StoredBlock,
  jobs: BlockJobs,
  memory: Uint8Array = allocateUnfilled(entry.rawBytes),
): Promise<DataBlock> {
  assert(memory.length >= entry.rawBytes, "a block fits its memory");
  const part = describeBlock(stream, entry);
  const damaged = (detail: string) => segmentDamaged(objectKey, part, detail);
  if (stored.length !== entry.storedBytes) throw damaged(`${stored.length} of ${entry.storedBytes} bytes`);
  const raw = memory.subarray(0, entry.rawBytes);
  const { crc, rawBytes, failure } = await jobs.unpackBlock(stored, entry.codec === CODEC_ZSTD, raw);
  if (crc !== entry.crc) throw damaged("wrong CRC32C");
  if (entry.codec !== CODEC_NONE && entry.codec !== CODEC_ZSTD) throw damaged(`unknown codec ${entry.codec}`);
  if (failure !== undefined) throw damaged(`its zstd frame does not decode (${failure})`);
  if (rawBytes !== entry.rawBytes) throw damaged(`${rawBytes} raw bytes, the index says ${entry.rawBytes}`);
  return DataBlock.open(raw, entry.baseOffset, entry.endOffset, entry.batchCount, objectKey, part);
}
