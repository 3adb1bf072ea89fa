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
  /** The objects that must be rewritten, because their deleted records have stayed in the bucket for as long as is allowed. */
  readonly overdue: readonly SurveyedObject[];
  /** The objects that are rewritten to free space, those with the largest dead share first. */
  readonly wasteful: readonly SurveyedObject[];
}

/**
 * A segment object is always rewritten if at least this share of its bytes is no longer needed. Such a rewrite frees at least as much as it
 * writes.
 */
const MOSTLY_DEAD_SHARE = 1 / 2;
/**
 * The limit for the unneeded bytes in all segment objects, as a share of their live bytes. Above it, the objects with the most waste are
 * rewritten. Such a rewrite writes at most five times what it frees.
 */
const MAX_WASTE_SHARE = 1 / 5;
/**
 * If it is unknown when the records in a segment object were deleted, as after a restart, the object is rewritten after this time at the
 * latest. It is not rewritten at once, so that producers can finish their retries, and retention may delete the object first.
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
