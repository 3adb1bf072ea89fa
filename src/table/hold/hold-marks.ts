/**
 * Tracks how long the deletion of a partition's records has been delayed for its Iceberg table. Their timestamps cannot tell, because a
 * producer may send old records. So the leader records when each part of the log became due for deletion. Pure.
 */
import type { HoldMark } from "../../metadata/maps/table-holds.ts";

/**
 * The number of marks in one `table.hold.ms`. A mark covers at most an eighth of that time, so a record is held for at least seven eighths.
 */
const MARKS_PER_HOLD = 8;

export interface HoldTimes {
  readonly holdMs: number;
  /** New marks have this time. */
  readonly latestMs: number;
  /** The age of a mark is measured against this time. */
  readonly earliestMs: number;
}

/** Forgets what the table has, and adds what has become due. There are never more than ten marks. */
export function updateMarks(before: readonly HoldMark[], tableOffset: number, wantedOffset: number, times: HoldTimes): readonly HoldMark[] {
  if (wantedOffset <= tableOffset) return [];
  const { holdMs, latestMs } = times;
  // A mark from a clock that was ahead must not prolong the hold.
  const open = before
    .filter(([endOffset]) => endOffset > tableOffset)
    .map(([end, sinceMs]): HoldMark => [end, Math.min(sinceMs, latestMs)]);
  const lastLapsed = open.findLastIndex((mark) => hasLapsed(mark, times));
  const marks = open.slice(Math.max(lastLapsed, 0));
  const [lastOffset = tableOffset, lastMs = latestMs] = marks.at(-1) ?? [];
  if (wantedOffset <= lastOffset) return marks;
  // The first mark never grows. A table that keeps up then passes it, and its marks stay young.
  const grows = marks.length > 1 && (latestMs - lastMs < holdMs / MARKS_PER_HOLD || marks.length >= MARKS_PER_HOLD + 2);
  return grows ? marks.with(-1, [wantedOffset, lastMs]) : [...marks, [wantedOffset, latestMs]];
}

const hasLapsed = ([, sinceMs]: HoldMark, { holdMs, earliestMs }: HoldTimes): boolean => earliestMs - sinceMs >= holdMs;

/** Returns the offset below which the records have been held long enough. */
export function findLapsedEnd(marks: readonly HoldMark[], times: HoldTimes): number {
  return marks.findLast((mark) => hasLapsed(mark, times))?.[0] ?? 0;
}
