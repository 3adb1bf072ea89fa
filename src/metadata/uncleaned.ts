/**
 * What is needed to undo log compaction. A partition keeps the ranges that compaction has replaced, in *steps*, until the controller
 * releases the oldest ones. Pure.
 *
 * Invariants
 * - A step refers to its objects as the log's own ranges do. Nothing is ever restored from garbage.
 * - A replacement joins ranges and never divides one. A merge that touches the offsets of a step is a step too. So the oldest ranges fit together without a gap or an
 *   overlap: they are the log before its oldest step, with everything that was appended since.
 */
import type { PartitionState, UncleanedStep } from "./entities.ts";
import { type RangeEntry, RangeRun } from "./range-run.ts";

/** Whether a replacement of ranges from `baseOffset` on touches the offsets of a step. */
export function touchesUncleaned({ uncleaned = [] }: PartitionState, baseOffset: number): boolean {
  return uncleaned.some(({ ranges }) => baseOffset < ranges.at(-1)!.endOffset);
}

export function listUncleanedRanges({ uncleaned = [] }: PartitionState): readonly RangeEntry[] {
  return uncleaned.flatMap(({ ranges }) => ranges);
}

export function withSteps({ uncleaned: _, ...partition }: PartitionState, steps: readonly UncleanedStep[]): PartitionState {
  return steps.length === 0 ? partition : { ...partition, uncleaned: steps };
}

/** The partition as it would be without its steps. What retention or DeleteRecords have removed stays removed. */
export function undoSteps(partition: PartitionState): PartitionState {
  const oldest = partition.uncleaned?.[0];
  if (oldest === undefined) return partition;
  const byBase = new Map<number, RangeEntry>();
  for (const range of [...listUncleanedRanges(partition), ...partition.ranges]) {
    if (!byBase.has(range.baseOffset)) byBase.set(range.baseOffset, range);
  }
  const { committedEndOffset } = partition;
  let ranges = RangeRun.EMPTY;
  for (let offset = partition.ranges.find(0)?.baseOffset ?? committedEndOffset; offset < committedEndOffset; ) {
    // The repair of a lost page may have cut offsets out.
    const range = byBase.get(offset) ?? byBase.get(Math.min(...byBase.keys().filter((base) => base > offset)));
    if (range === undefined) break;
    ranges = ranges.append(range);
    offset = range.endOffset;
  }
  return { ...withSteps(partition, []), ranges, compactedEndOffset: oldest.compactedEndOffset, forkLimitOffset: oldest.forkLimitOffset };
}

/** Below it no aborted record is left, neither in the log nor in a step. It never falls. */
export function findPurgedEnd({ uncleaned, compactedEndOffset = 0 }: PartitionState): number {
  return uncleaned?.[0]?.compactedEndOffset ?? compactedEndOffset;
}
