/** Passes the record batches of stored blocks to a subclass, off the event loop. Log compaction reads keys in this way. */
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { BlockJobs, JobSteps } from "../../base/jobs.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { DataBlock } from "../segment/data-block.ts";
import { openBlock } from "../segment/open-block.ts";
import type { StreamId } from "../types.ts";
import type { RangeBlock } from "./block-scanner.ts";

export interface ScanTools {
  readonly clock: Clock;
  readonly jobs: BlockJobs;
  readonly buffers: BufferPool;
}

export abstract class ScanJob implements JobSteps {
  readonly #stream: StreamId;
  readonly #tools: ScanTools;

  constructor(stream: StreamId, tools: ScanTools) {
    this.#stream = stream;
    this.#tools = tools;
  }

  /** False: no more batches are wanted. The bytes are valid during the call. */
  protected abstract visit(batch: Uint8Array): boolean;

  /** False: `visit` has ended the scan. Rejects with the Trouble "segment-damaged". */
  scan(stored: RangeBlock): Promise<boolean> {
    return this.withBlock(stored, async (block, batchCount) => {
      const slices = new TimeSlices(this.#tools.clock, "log compaction");
      for (let batch = 0; batch < batchCount; batch += 1) {
        if (!this.visit(block.bytes.subarray(block.batchStart(batch), block.batchStart(batch + 1)))) return false;
        if (slices.isOver) await slices.next();
      }
      return true;
    });
  }

  close(): void {}

  /** `batchCount`: the first batches of the block. The others lie behind its range. */
  protected async withBlock<Result>(stored: RangeBlock, use: (block: DataBlock, batchCount: number) => Promise<Result>): Promise<Result> {
    const { jobs, buffers } = this.#tools;
    const { entry, endOffset } = stored;
    const raw = buffers.take(entry.rawBytes);
    const block = await openBlock(this.#stream, stored, jobs, raw);
    const result = await use(block, entry.endOffset <= endOffset ? block.batchCount : block.findBatch(endOffset));
    buffers.give(raw);
    return result;
  }
}
