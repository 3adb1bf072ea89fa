/** What is stored of a block that is made of others. */
import { freeNow } from "../../base/buffer-pool.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { Jobs } from "../../base/jobs.ts";
import type { DataBlock } from "./data-block.ts";
import { CODEC_NONE, CODEC_ZSTD } from "./segment-format.ts";
import type { FinishedBlock } from "./segment-writer.ts";

/** Takes the block's memory: the caller reads it no more. The block is compressed if that is wanted and makes it smaller. */
export async function repackBlock(
  { bytes, batchCount }: DataBlock,
  isCompressionWanted: boolean,
  jobs: Jobs,
  zstdLevel: number,
): Promise<Pick<FinishedBlock, "stored" | "codec" | "rawBytes" | "batchCount">> {
  const rawBytes = bytes.length;
  const span = Uint32Array.of(0, rawBytes);
  if (isCompressionWanted) await jobs.zstdCompressBlocks(bytes, span, zstdLevel, 1);
  if (span[1] === rawBytes) return { stored: bytes, codec: CODEC_NONE, rawBytes, batchCount };
  const stored = copyBytes(bytes.subarray(0, span[1]));
  freeNow(bytes);
  return { stored, codec: CODEC_ZSTD, rawBytes, batchCount };
}
