/** The dependencies that background jobs receive. Each thread that runs jobs has one set. */

import { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { BlockJobs } from "../../base/jobs.ts";
import type { CompactionTools } from "../../maintenance/compaction/compaction-job.ts";
import { trimBatch } from "../../maintenance/reclaiming/batch-trimming.ts";
import type { KeyTables } from "../../native/addon.ts";
import { isBatchCompressed } from "../../partition/batch/batch-layout.ts";
import type { Compress, Decompress } from "../../partition/batch/record-content.ts";
import * as compression from "../../protocol/compression.ts";
import type { MergeTools } from "../../storage/merge/merge-job.ts";
import { REWRITE_MEMORY_IDLE_MS } from "../../storage/segment/repack-block.ts";

/** The type of `JOB_KINDS` checks that these tools cover the needs of every kind of job. */
export type JobTools = MergeTools & CompactionTools & Pick<JobToolParts, "clock" | "blockCodecs">;

export interface JobToolParts {
  readonly clock: Clock;
  readonly jobs: BlockJobs;
  readonly crc32c: Crc32c;
  readonly blockCodecs: compression.BlockCodecs;
  readonly keyTables: KeyTables;
  /** The amount of freed memory, in bytes, that is kept for reuse by the next segment object that a job writes. */
  readonly objectBytes: number;
  /** In tests, reused memory is first filled with a poison pattern. */
  readonly poisonReleased?: boolean;
}

export function makeJobTools({ clock, jobs, crc32c, blockCodecs, keyTables, objectBytes, poisonReleased = false }: JobToolParts): JobTools {
  const compress: Compress = (codec, content, level) => compression.compress(codec, content, blockCodecs, level);
  const decompress: Decompress = (codec, bytes, start, end, maxBytes) =>
    compression.decompress(codec, bytes.subarray(start, end), maxBytes, blockCodecs);
  return {
    clock,
    jobs,
    crc32c,
    keyTables,
    blockCodecs,
    compress,
    decompress,
    isBatchCompressed,
    trimBatch: (batch, offset) => trimBatch(batch, offset, { compress, decompress, crc32c }),
    buffers: new BufferPool({ clock, retainedBytes: objectBytes, idleMs: REWRITE_MEMORY_IDLE_MS, poisonReleased }),
  };
}
