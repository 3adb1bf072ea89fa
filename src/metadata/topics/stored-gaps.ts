/**
 * Finds the large gaps in a partition's offsets. Such a gap is left by a restore from a backup, by a lost WAL, or by the failover of a
 * cluster link. The search uses only the offset ranges in the metadata, so every broker knows the gaps without opening the partition's log.
 *
 * A gap spans at least 2^31 offsets. So a range with that many offsets but fewer than 2^31 bytes must contain a gap. The test can miss a
 * gap in old data: when the metadata of old ranges moves to the bucket, they are combined into one range, which may have 2 GiB or more.
 * Such a gap is found only when the partition's log is opened.
 */
import { GAP_STEP, type Gap, type Gaps } from "../../base/collections/offset-gaps.ts";
import type { PartitionState } from "../entities.ts";
import type { RangeRun } from "../range-run.ts";

const KNOWN = new WeakMap<RangeRun, Gaps>();

/** Returns the large gaps in a partition's offsets, or undefined if it has none. */
export function findStoredGaps({ ranges, logStartOffset, committedEndOffset }: PartitionState): Gaps {
  if (committedEndOffset < GAP_STEP || logStartOffset >= committedEndOffset) return undefined;
  if (KNOWN.has(ranges)) return KNOWN.get(ranges);
  const gaps: Gap[] = [];
  ranges.forEach(({ baseOffset, endOffset, sizeBytes }) => {
    if (endOffset - baseOffset >= GAP_STEP && sizeBytes < GAP_STEP) gaps.push([baseOffset, endOffset]);
  });
  KNOWN.set(ranges, gaps.length === 0 ? undefined : gaps);
  return KNOWN.get(ranges);
}
