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
 * Returns a partition's new hold marks. It drops the marks up to `tableOffset`, whose records the table now has. It covers the records up
 * to `wantedOffset`, which have become due for deletion. There are never more than ten marks.
 */
export function updateMarks(before: readonly HoldMark[], tableOffset: number, wantedOffset: number, times: HoldTimes): readonly HoldMark[] {
  if (wantedOffset <= tableOffset) return [];
  const { holdMs, latestMs } = times;
  // A timestamp from a clock that was ahead is lowered to the present, so that it does not delay the deletion for longer.
  const open = before
    .filter(([endOffset]) => endOffset > tableOffset)
    .map(([end, sinceMs]): HoldMark => [end, Math.min(sinceMs, latestMs)]);
  const lastLapsed = open.findLastIndex((mark) => hasLapsed(mark, times));
  const marks = open.slice(Math.max(lastLapsed, 0));
  const [lastOffset = tableOffset, lastMs = latestMs] = marks.at(-1) ?? [];
  if (wantedOffset <= lastOffset) return marks;
  // Newly due records extend the last mark, but never the first one. So a table that keeps up reaches the first mark's offset, and the mark
  // is dropped before it gets old.
  const grows = marks.length > 1 && (latestMs - lastMs < holdMs / MARKS_PER_HOLD || marks.length >= MARKS_PER_HOLD + 2);
  return grows ? marks.with(-1, [wantedOffset, lastMs]) : [...marks, [wantedOffset, latestMs]];
}

const hasLapsed = ([, sinceMs]: HoldMark, { holdMs, earliestMs }: HoldTimes): boolean => earliestMs - sinceMs >= holdMs;

/** Returns the offset below which the records have been held long enough. */
export function findLapsedEnd(marks: readonly HoldMark[], times: HoldTimes): number {
  return marks.findLast((mark) => hasLapsed(mark, times))?.[0] ?? 0;
}
