/**
 * Finds the large gaps in a partition's offsets, which a restore, a lost WAL or a link's failover leaves. It uses only the stored offset
 * ranges, so every broker knows the gaps without opening the partition's log.
 *
 * A gap spans at least 2^31 offsets. So a range with that many offsets but fewer bytes must contain one. A metadata page that stands for 2
 * GiB or more can hide a gap, which then only the opened log shows.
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
