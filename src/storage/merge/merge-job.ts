/** Builds one larger segment object from the blocks of small ones, off the event loop. */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { JobKind, JobSteps } from "../../base/jobs.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { runSteps } from "../../base/work/steps.ts";
import { moveBlock, type RepackedBlock } from "../segment/repack-block.ts";
import { type FinishedBlock, SegmentWriter, type StreamSection } from "../segment/segment-writer.ts";
import type { StreamId } from "../types.ts";
import { type BlockJoinerOptions, DamagedSource, type JoinSource, joinBlocks } from "./block-joiner.ts";

export interface MergeTools extends Omit<BlockJoinerOptions, "zstdLevel"> {
  readonly clock: Clock;
}

/** Describes a block that a merge job has built from several input blocks. Its bytes stay in the job until the new object is written. */
export interface JoinedBlock {
  readonly number: number;
  readonly storedBytes: number;
  readonly rawBytes: number;
  readonly batchCount: number;
}

export type JoinResult =
  | { readonly kind: "joined"; readonly block: JoinedBlock }
  /**
   * No new block was built, because there was only one input block, and all its records are needed. The caller copies that block to the
   * merged object unchanged.
   */
  | { readonly kind: "copied" }
  | { readonly kind: "damaged"; readonly objectKey: string; readonly message: string };

export interface WrittenSection extends Omit<StreamSection, "blocks"> {
  /**
   * The partition's blocks in the merged object. Each is either an input block to copy unchanged, or a number. The number identifies a
   * block that the merge job has built from several input blocks (`JoinedBlock.number`).
   */
  readonly blocks: readonly (FinishedBlock | number)[];
}

export class MergeJob implements JobSteps {
  readonly #options: MergeTools & BlockJoinerOptions;
  readonly #blocks: (RepackedBlock | undefined)[] = [];

  constructor(zstdLevel: number, tools: MergeTools) {
    this.#options = { ...tools, zstdLevel };
  }

  /**
   * Joins input blocks of one partition into a new block (`joinBlocks`), and keeps it for `write`. Damage is returned as a result, not
   * thrown.
   */
  async join(input: { readonly stream: StreamId; readonly sources: readonly JoinSource[]; readonly isOwed: boolean }): Promise<JoinResult> {
    try {
      const joined = await joinBlocks(input.stream, input.sources, input.isOwed, this.#options);
      if (joined === undefined) return { kind: "copied" };
      const { stored, rawBytes, batchCount } = joined;
      return { kind: "joined", block: { number: this.#blocks.push(joined) - 1, storedBytes: stored.length, rawBytes, batchCount } };
    } catch (error) {
      if (!(error instanceof DamagedSource)) throw error;
      return { kind: "damaged", objectKey: error.objectKey, message: error.message };
    }
  }

  /** Writes the merged segment object to the start of `memory`, and returns a view of it. */
  async write({ sections, memory }: { readonly sections: readonly WrittenSection[]; readonly memory: Uint8Array }): Promise<Uint8Array> {
    const { crc32c, buffers, clock } = this.#options;
    const slices = new TimeSlices(clock, "merging");
    const writer = new SegmentWriter(memory, crc32c);
    for (const { stream, checkpoint, blocks } of sections) {
      writer.beginStream(stream, checkpoint);
      for (const block of blocks) {
        moveBlock(typeof block === "number" ? this.#take(block) : block, writer, buffers);
        if (slices.isOver) await slices.next();
      }
    }
    return runSteps(clock, "merging", writer.finishInSteps());
  }

  close(): void {
    for (const block of this.#blocks) if (block?.memory !== undefined) this.#options.buffers.give(block.memory);
  }

  #take(number: number): RepackedBlock {
    const block = this.#blocks[number];
    assert(block !== undefined, "a joined block is written once");
    this.#blocks[number] = undefined;
    return block;
  }
}

/** The kind of background job that builds a merged segment object. The job's input is the zstd compression level. */
export const MERGE_JOB: JobKind<number, MergeJob, MergeTools> = { name: "merge", begin: (level, tools) => new MergeJob(level, tools) };
