/**
 * Tracks how long the deletion of a partition's records has been delayed because its Iceberg table lacks them. The record timestamps cannot
 * tell that, because a producer may send old records. So the leader keeps *hold marks*. Each is an end offset, and the time at which the
 * records below it became due for deletion. This file does no I/O.
 */
import type { HoldMark } from "../../metadata/maps/table-holds.ts";

/**
 * The deletion of records waits up to `table.hold.ms` for the Iceberg table. To track the wait, that time is divided into this many
 * intervals, and records that become due in one interval share a start time. So a record's wait can time out after seven eighths of
 * `table.hold.ms`.
 */
const MARKS_PER_HOLD = 8;

export interface HoldTimes {
  readonly holdMs: number;
  /**
   * The wall clock may be wrong, and this is the latest that the current time can be. Records that become due for deletion now are stamped
   * with it.
   */
  readonly latestMs: number;
  /**
   * The wall clock may be wrong, and this is the earliest that the current time can be. It is used to measure how long the deletion of
   * records has been delayed.
   */
  readonly earliestMs: number;
}

/**
 * Updates a partition's hold marks. Each mark is an end offset, and the time since which the records below it have been due for deletion.
 * Marks up to `tableOffset` are dropped, because the Iceberg table now has those records. A mark is added or extended to reach
 * `wantedOffset`, below which records are now due for deletion. There are never more than ten marks.
 */
export function updateMarks(before: readonly HoldMark[], tableOffset: number, wantedOffset: number, times: HoldTimes): readonly HoldMark[] {
  if (wantedOffset <= tableOffset) return [];
  const { holdMs, latestMs } = times;
  // A stored time can lie in the future, if it came from a clock that was ahead. Lower it to the present, so that the deletion of the
  // records is not delayed for too long.
  const open = before
    .filter(([endOffset]) => endOffset > tableOffset)
    .map(([end, sinceMs]): HoldMark => [end, Math.min(sinceMs, latestMs)]);
  const lastLapsed = open.findLastIndex((mark) => hasLapsed(mark, times));
  const marks = open.slice(Math.max(lastLapsed, 0));
  const [lastOffset = tableOffset, lastMs = latestMs] = marks.at(-1) ?? [];
  if (wantedOffset <= lastOffset) return marks;
  // A hold mark is an offset, and the time since which the deletion of the records below it has waited for the Iceberg table. Newly due
  // records may extend the newest mark, but never the oldest one. The oldest offset thus stays fixed, so a table that keeps up reaches it
  // before the wait times out.
  const grows = marks.length > 1 && (latestMs - lastMs < holdMs / MARKS_PER_HOLD || marks.length >= MARKS_PER_HOLD + 2);
  return grows ? marks.with(-1, [wantedOffset, lastMs]) : [...marks, [wantedOffset, latestMs]];
}

const hasLapsed = ([, sinceMs]: HoldMark, { holdMs, earliestMs }: HoldTimes): boolean => earliestMs - sinceMs >= holdMs;

/**
 * Returns the offset below which the deletion of records has been delayed for all of `table.hold.ms`. Those records may now be deleted even
 * if the Iceberg table lacks them.
 */
export function findLapsedEnd(marks: readonly HoldMark[], times: HoldTimes): number {
  return marks.findLast((mark) => hasLapsed(mark, times))?.[0] ?? 0;
}
