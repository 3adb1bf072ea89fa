/**
 * Finds the gaps of a partition in its stored ranges, so that each broker knows them without opening the log. Pure.
 *
 * A range with more offsets than bytes has a gap. A page of more than 2 GiB can hide one, which then only the open log tells.
 */
import { GAP_STEP, type Gap, type Gaps } from "../../base/collections/offset-gaps.ts";
import type { PartitionState } from "../entities.ts";
import type { RangeRun } from "../range-run.ts";

const KNOWN = new WeakMap<RangeRun, Gaps>();

/** Undefined: there are none. */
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
