/**
 * What is stored of a block that is made of others: compressed again only if we had compressed what it is made of, and if that makes it
 * smaller.
 */
import type { Jobs } from "../../base/jobs.ts";
import type { DataBlock } from "./data-block.ts";
import { CODEC_NONE, CODEC_ZSTD } from "./segment-format.ts";
import type { FinishedBlock } from "./segment-writer.ts";

export async function repackBlock(
  { bytes, batchCount }: DataBlock,
  wasCompressed: boolean,
  jobs: Jobs,
  zstdLevel: number,
): Promise<Pick<FinishedBlock, "stored" | "codec" | "rawBytes" | "batchCount">> {
  const compressed = wasCompressed ? await jobs.zstdCompress(bytes, zstdLevel) : undefined;
  const isSmaller = compressed !== undefined && compressed.length < bytes.length;
  return { stored: isSmaller ? compressed : bytes, codec: isSmaller ? CODEC_ZSTD : CODEC_NONE, rawBytes: bytes.length, batchCount };
}
