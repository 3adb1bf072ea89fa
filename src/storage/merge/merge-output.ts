/** One object of a merge, made of blocks that are ready, and what it replaces. */
import { assert } from "../../base/assert.ts";
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Turns } from "../../base/turns.ts";
import type { Replacement } from "../ports.ts";
import { rawBlockBytes } from "../segment/data-block.ts";
import { moveBlock, type RepackedBlock } from "../segment/repack-block.ts";
import { type FinishedBlock, SegmentWriter, segmentBytes } from "../segment/segment-writer.ts";
import type { MergeRun, PlannedRun } from "./merge-plan.ts";

export interface Section {
  readonly run: PlannedRun;
  readonly blocks: readonly RepackedBlock[];
  readonly checkpoint: Uint8Array | undefined;
  /** Some blocks still wait for their compression. */
  readonly hasYielded: boolean;
}

export interface Output {
  readonly bytes: Uint8Array;
  /** The pool's buffer that `bytes` lie in. */
  readonly memory: Uint8Array;
  readonly replacements: readonly Replacement[];
  readonly hasYielded: boolean;
}

export async function makeOutput(sections: readonly Section[], crc32c: Crc32c, buffers: BufferPool, turns: Turns): Promise<Output> {
  const blocks = sections.flatMap((section) => section.blocks);
  const storedBytes = blocks.reduce((sum, { stored }) => sum + stored.length, 0);
  const checkpointBytes = sections.reduce((sum, { checkpoint }) => sum + (checkpoint?.length ?? 0), 0);
  const memory = buffers.take(segmentBytes(sections.length, blocks.length, storedBytes, checkpointBytes));
  const writer = new SegmentWriter(memory, crc32c);
  for (const { run, blocks: own, checkpoint } of sections) {
    assert((checkpoint === undefined) === (run.checkpoint === undefined), "a checkpoint was read where one moves");
    writer.beginStream(run.stream, checkpoint && { bytes: checkpoint, endOffset: run.checkpoint!.endOffset });
    for (const block of own) {
      moveBlock(block, writer, buffers);
      if (turns.isOver) await turns.next();
    }
  }
  return {
    bytes: writer.finish(),
    memory,
    replacements: sections.map((section) => toReplacement(section.run, section.blocks)),
    hasYielded: sections.some(({ hasYielded }) => hasYielded),
  };
}

export function toReplacement({ stream, ranges, checkpoint }: MergeRun, blocks: readonly FinishedBlock[]): Replacement {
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
