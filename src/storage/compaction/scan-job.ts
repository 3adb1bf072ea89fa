/**
 * Decompresses blocks from segment objects and passes their record batches to a subclass, off the event loop. Log compaction uses this to
 * read the records' keys.
 */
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

  /** Is called for each record batch. Returns false to end the scan. `batch` is valid only during the call. */
  protected abstract visit(batch: Uint8Array): boolean;

  /**
   * Calls `visit` for each batch of a block. Returns false if `visit` has ended the scan. Rejects with the Trouble "segment-damaged" if the
   * block is damaged.
   */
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

  /**
   * Decompresses a block, and calls `use` with it. Only the first `batchCount` batches belong to the partition's offset range. Any others
   * lie beyond the range's end, and must be ignored.
   */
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
