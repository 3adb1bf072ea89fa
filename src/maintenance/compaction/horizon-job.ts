/**
 * A background job that scans a compacted log for the earliest time at which a tombstone may be removed (its delete horizon). It ignores
 * the batch at `keptOffset`, the log's last offset, which keeps its tombstones.
 */
import type { JobKind } from "../../base/jobs.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { ScanJob } from "../../storage/compaction/scan-job.ts";
import type { StreamId } from "../../storage/types.ts";
import { findHorizon } from "./batch-compaction.ts";
import type { CompactionTools } from "./compaction-job.ts";

interface HorizonInput {
  readonly stream: StreamId;
  readonly keptOffset: number;
}

class HorizonJob extends ScanJob {
  readonly #keptOffset: number;
  readonly #decompress: Decompress;
  #horizonMs = Number.POSITIVE_INFINITY;

  constructor(input: HorizonInput, tools: CompactionTools) {
    super(input.stream, tools);
    this.#keptOffset = input.keptOffset;
    this.#decompress = tools.decompress;
  }

  protected visit(bytes: Uint8Array): boolean {
    this.#horizonMs = Math.min(this.#horizonMs, findHorizon(bytes, this.#keptOffset, this.#decompress));
    return true;
  }

  /** Returns the earliest time at which a tombstone in the scanned batches may be removed, or Infinity if no batch has such a time. */
  getHorizonMs(): number {
    return this.#horizonMs;
  }
}

export const HORIZON_JOB: JobKind<HorizonInput, HorizonJob, CompactionTools> = {
  name: "horizons",
  begin: (input, tools) => new HorizonJob(input, tools),
};
