/**
 * Tracks how long the deletion of a partition's records has been delayed because its Iceberg table lacks them. The record timestamps cannot
 * tell that, because a producer may send old records. So the leader keeps *hold marks*. Each is an end offset, and the time at which the
 * records below it became due for deletion. This file does no I/O.
 */
import type { HoldMark } from "../../metadata/maps/table-holds.ts";

/**
 * The number of hold marks (an offset and a time) per `table.hold.ms`. Records that become due for deletion within an eighth of that time
 * share one mark. So a record is held for at least seven eighths of `table.hold.ms`.
 */
const MARKS_PER_HOLD = 8;

export interface HoldTimes {
  readonly holdMs: number;
  /** The latest possible current wall time. Records that become due for deletion now are stamped with it. */
  readonly latestMs: number;
  /** The earliest possible current wall time. The time for which records have been held is measured against it. */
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
  // A mark's time can lie in the future, if it came from a clock that was ahead. It is lowered to the present, so that it does not prolong
  // the delay of the deletion.
  const open = before
    .filter(([endOffset]) => endOffset > tableOffset)
    .map(([end, sinceMs]): HoldMark => [end, Math.min(sinceMs, latestMs)]);
  const lastLapsed = open.findLastIndex((mark) => hasLapsed(mark, times));
  const marks = open.slice(Math.max(lastLapsed, 0));
  const [lastOffset = tableOffset, lastMs = latestMs] = marks.at(-1) ?? [];
  if (wantedOffset <= lastOffset) return marks;
  // Records that have just become due for deletion may join the newest mark, and share its time. They never join the oldest mark. So that
  // mark's offset stays fixed, and a table that keeps up passes it before its time runs out.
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
