/** Assembles one segment object that a merge writes, and lists the old offset ranges that the object replaces in the metadata log. */
import { assert } from "../../base/assert.ts";
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { RunningJob } from "../../base/jobs.ts";
import type { Replacement } from "../ports.ts";
import { rawBlockBytes } from "../segment/data-block.ts";
import { type FinishedBlock, segmentBytes } from "../segment/segment-writer.ts";
import type { JoinedBlock, MergeJob, WrittenSection } from "./merge-job.ts";
import type { MergeRun, PlannedRun } from "./merge-plan.ts";

/**
 * A block of a merged segment object. A `FinishedBlock` is copied unchanged from an input object. A `JoinedBlock` was built from several
 * input blocks by the background merge job, and its bytes are still held by that job.
 */
export type OutputBlock = FinishedBlock | JoinedBlock;

export interface Section {
  readonly run: PlannedRun;
  readonly blocks: readonly OutputBlock[];
  readonly checkpoint: Uint8Array | undefined;
  /** True if an upload left some of these blocks uncompressed for lack of CPU time, and this merge did not compress them either. */
  readonly hasYielded: boolean;
}

export interface Output {
  readonly bytes: Uint8Array;
  /** The pooled buffer that contains `bytes`. */
  readonly memory: Uint8Array;
  readonly replacements: readonly Replacement[];
  readonly hasYielded: boolean;
}

export async function makeOutput(sections: readonly Section[], job: RunningJob<MergeJob>, buffers: BufferPool): Promise<Output> {
  const blocks = sections.flatMap((section) => section.blocks);
  const storedBytes = blocks.reduce((sum, block) => sum + ("stored" in block ? block.stored.length : block.storedBytes), 0);
  const checkpointBytes = sections.reduce((sum, { checkpoint }) => sum + (checkpoint?.length ?? 0), 0);
  const memory = buffers.take(segmentBytes(sections.length, blocks.length, storedBytes, checkpointBytes));
  return {
    bytes: await job.step("write", { sections: sections.map(toWritten), memory }),
    memory,
    replacements: sections.map((section) => toReplacement(section.run, section.blocks)),
    hasYielded: sections.some(({ hasYielded }) => hasYielded),
  };
}

function toWritten({ run, blocks, checkpoint }: Section): WrittenSection {
  assert((checkpoint === undefined) === (run.checkpoint === undefined), "a checkpoint was read where one moves");
  return {
    stream: run.stream,
    checkpoint: checkpoint && { bytes: checkpoint, endOffset: run.checkpoint!.endOffset },
    blocks: blocks.map((block) => ("stored" in block ? block : block.number)),
  };
}

export function toReplacement({ stream, ranges, checkpoint }: MergeRun, blocks: readonly OutputBlock[]): Replacement {
  const baseOffset = ranges[0]?.baseOffset ?? checkpoint?.endOffset ?? 0;
  return {
    stream,
    baseOffset,
    endOffset: ranges.at(-1)?.endOffset ?? baseOffset,
    maxTimestampMs: ranges.reduce((max, range) => Math.max(max, range.maxTimestampMs), ranges[0]?.maxTimestampMs ?? 0),
    sizeBytes: blocks.reduce((sum, { rawBytes, batchCount }) => sum + rawBytes - rawBlockBytes(batchCount, 0), 0),
    objectKeys: ranges.map(({ objectKey }) => objectKey),
    checkpointKey: checkpoint?.objectKey,
  };
}
