/** Chooses the segment objects to rewrite, so that the space of their deleted (dead) records is freed. The code has no side effects. */
import type { SurveyedObject } from "./object-survey.ts";

export interface ReclaimRules {
  /**
   * How long deleted records may stay in a segment object that also holds live data. After that, the object must be rewritten without them.
   */
  readonly waitMs: number;
  /** The current time by the monotonic (boot-time) clock. */
  readonly nowMs: number;
  /**
   * An object whose records all expire before this wall-clock time is not rewritten to free space, because retention deletes it soon
   * anyway.
   */
  readonly soonMs: number;
}

export interface ReclaimPlan {
  /** The objects that must be rewritten now, because the deadline for erasing their deleted records from the bucket has come. */
  readonly overdue: readonly SurveyedObject[];
  /** The objects to rewrite in order to free space. Those with the highest fraction of deleted bytes come first. */
  readonly wasteful: readonly SurveyedObject[];
}

/**
 * A segment object is always rewritten if at least this share of its bytes is no longer needed. Such a rewrite frees at least as much as it
 * writes.
 */
const MOSTLY_DEAD_SHARE = 1 / 2;
/**
 * The limit for the unneeded bytes in all segment objects, as a fraction of their live bytes. Above the limit, the objects with the most
 * waste are rewritten. Such a rewrite writes at most five times as many bytes as it frees.
 */
const MAX_WASTE_SHARE = 1 / 5;
/**
 * The longest wait before rewriting a segment object whose records were deleted at an unknown time, as after a restart. The object is not
 * rewritten at once, so that producers can finish their retries, and retention may delete the object first.
 */
const UNKNOWN_WAIT_MS = 3_600_000;

export function planReclaim(objects: readonly SurveyedObject[], { waitMs, nowMs, soonMs }: ReclaimRules): ReclaimPlan {
  const isOverdue = ({ deletion }: SurveyedObject): boolean =>
    deletion !== undefined && nowMs - deletion.sinceMs >= (deletion.isKnown ? waitMs : Math.min(waitMs, UNKNOWN_WAIT_MS));
  const movable = objects.filter(({ isMovable }) => isMovable);
  const gainOf = ({ sizeBytes, copyBytes }: SurveyedObject): number => sizeBytes - copyBytes;
  const candidates = movable
    .filter((object) => !isOverdue(object) && !object.isPinned && object.expiryMs > soonMs && gainOf(object) > 0)
    .sort((left, right) => gainOf(right) / right.sizeBytes - gainOf(left) / left.sizeBytes);
  const allowedBytes = MAX_WASTE_SHARE * objects.reduce((sum, { liveBytes }) => sum + liveBytes, 0);
  let wasteBytes = candidates.reduce((sum, object) => sum + gainOf(object), 0);
  const wasteful: SurveyedObject[] = [];
  for (const object of candidates) {
    if (gainOf(object) < MOSTLY_DEAD_SHARE * object.sizeBytes && wasteBytes <= allowedBytes) break;
    wasteful.push(object);
    wasteBytes -= gainOf(object);
  }
  return { overdue: movable.filter(isOverdue), wasteful };
}
