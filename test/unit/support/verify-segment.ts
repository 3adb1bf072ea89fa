/** Checks a segment object, throws its first damage, and counts what it holds. */
import type { Crc32c } from "../../../src/base/crc32c.ts";
import type { BlockJobs } from "../../../src/base/jobs.ts";
import { checkSegment } from "../../../src/storage/segment/check-segment.ts";

export interface SegmentSummary {
  readonly streams: number;
  readonly blocks: number;
  readonly batches: number;
  readonly checkpoints: number;
  readonly rawBytes: number;
  readonly storedBytes: number;
}

export async function verifySegment(objectKey: string, bytes: Uint8Array, crc32c: Crc32c, jobs: BlockJobs): Promise<SegmentSummary> {
  const { index, damage } = await checkSegment(objectKey, bytes, crc32c, jobs);
  if (damage[0] !== undefined) throw damage[0];
  const summary = { streams: index!.streamCount, blocks: index!.blockCount, batches: 0, checkpoints: 0, rawBytes: 0 };
  for (let number = 0; number < summary.blocks; number += 1) {
    const { batchCount, rawBytes } = index!.getBlock(number);
    summary.batches += batchCount;
    summary.rawBytes += rawBytes;
  }
  for (let i = 0; i < summary.streams; i += 1) if (index!.getStream(i).checkpoint !== undefined) summary.checkpoints += 1;
  return { ...summary, storedBytes: bytes.length };
}
