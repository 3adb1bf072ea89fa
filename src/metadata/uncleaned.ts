/**
 * Keeps what is needed to undo log compaction. Each time that compaction replaces offset ranges of a partition, the partition keeps the old
 * ranges as a *step*. The controller later releases the oldest steps.
 *
 * For example, compaction replaces the ranges [0, 50) and [50, 100) by one range [0, 100). The two old ranges become a step. Producers then
 * add [100, 120). Undoing the step gives [0, 50), [50, 100) and [100, 120).
 *
 * Two invariants make this work:
 * - A step holds references to its objects, as the log's current ranges do. So nothing is ever restored from an object that is garbage.
 * - A replacement joins ranges and never splits one, and a merge that touches the offsets of a step becomes a step too. So the oldest
 *   ranges always fit together without a gap or an overlap.
 */
import type { PartitionState, UncleanedStep } from "./entities.ts";
import { type RangeEntry, RangeRun } from "./range-run.ts";

/** Returns whether a partition's offsets from `baseOffset` on overlap any offsets whose log compaction can still be undone. */
export function touchesUncleaned({ uncleaned = [] }: PartitionState, baseOffset: number): boolean {
  return uncleaned.some(({ ranges }) => baseOffset < ranges.at(-1)!.endOffset);
}

export function listUncleanedRanges({ uncleaned = [] }: PartitionState): readonly RangeEntry[] {
  return uncleaned.flatMap(({ ranges }) => ranges);
}

export function withSteps({ uncleaned: _, ...partition }: PartitionState, steps: readonly UncleanedStep[]): PartitionState {
  return steps.length === 0 ? partition : { ...partition, uncleaned: steps };
}

/**
 * Returns the partition with its log compaction undone, as far as possible. Records that retention or DeleteRecords removed stay removed.
 */
export function undoSteps(partition: PartitionState): PartitionState {
  const oldest = partition.uncleaned?.[0];
  if (oldest === undefined) return partition;
  const byBase = new Map<number, RangeEntry>();
  for (const range of [...listUncleanedRanges(partition), ...partition.ranges]) {
    if (!byBase.has(range.baseOffset)) byBase.set(range.baseOffset, range);
  }
  const { committedEndOffset } = partition;
  let ranges = RangeRun.EMPTY;
  for (let offset = partition.ranges.find(0)?.baseOffset ?? committedEndOffset; offset < committedEndOffset;) {
    // A partition's offset ranges normally follow each other without a gap. A gap can remain if a bucket object that indexed some of the
    // ranges (a metadata page) was lost and only partly rebuilt. The loop then continues with the first range above the gap.
    const range = byBase.get(offset) ?? byBase.get(Math.min(...byBase.keys().filter((base) => base > offset)));
    if (range === undefined) break;
    ranges = ranges.append(range);
    offset = range.endOffset;
  }
  return { ...withSteps(partition, []), ranges, compactedEndOffset: oldest.compactedEndOffset, forkLimitOffset: oldest.forkLimitOffset };
}

/**
 * Returns the offset below which log compaction has permanently removed the records of aborted transactions. A compaction that can still be
 * undone does not count, because undoing it would bring those records back. The offset never decreases.
 */
export function findPurgedEnd({ uncleaned, compactedEndOffset = 0 }: PartitionState): number {
  return uncleaned?.[0]?.compactedEndOffset ?? compactedEndOffset;
}
