/**
 * Chooses which merged offset ranges of a partition are merged again, so that its metadata stays small however long it lives. Pure.
 *
 * Two rules bound the bytes that are written again:
 * - Tiny ranges are joined when 16 lie side by side and none is more than an eighth of the result. A byte is therefore copied once for each
 *   factor of eight between its first range and the limit for tiny ranges.
 * - Larger ranges are joined only when the stream has too many, and then to the size of a whole object. That is the last copy of their
 *   bytes. Large ranges are never joined.
 */
import type { CommittedRange } from "../ports.ts";
import { findRuns, MAX_RUN_SHARE, type MergeLimits, sizeOf } from "./merge-plan.ts";

type Run = readonly CommittedRange[];

/** A stream may have this many small ranges, plus one for each large range. 360 uploads that wait for their first merge come on top. */
export const SPARE_RANGES = 600;
/** A stream that has too many ranges is brought this far below the limit, so that the next ranges cause no work. */
const SLACK_RANGES = 16;
const FULL_RANGE_BYTES = 64 * 1024 * 1024;
const TINY_SHARE = 1 / 256;
export const TIER_RANGES = 16;
const TIER_GROWTH = 8;

export interface TierOptions {
  readonly limits: MergeLimits;
  readonly objectBytes: number;
  /** All ranges that are not large count as tiny. Default: false. */
  readonly isCrowded?: boolean;
  readonly isLarge: (range: CommittedRange) => boolean;
  /** The range waits for its first merge. */
  readonly isPending: (range: CommittedRange) => boolean;
  /** False for a damaged range. */
  readonly canCopy: (range: CommittedRange) => boolean;
}

/** Runs of consecutive `ranges` that each become one range. */
export function planTiers(ranges: Run, options: TierOptions): readonly Run[] {
  const { limits, isLarge, isPending, canCopy } = options;
  const fullBytes = Math.min(options.objectBytes, FULL_RANGE_BYTES);
  const isBelow = (bytes: number) => (range: CommittedRange) =>
    range.sizeBytes < bytes && !isLarge(range) && !isPending(range) && canCopy(range);
  const tiny = findRuns(ranges, isBelow(options.isCrowded === true ? fullBytes : TINY_SHARE * fullBytes), limits).flatMap(selectSimilar);
  if (tiny.length > 0) return tiny;

  const settled = ranges.filter((range) => !isPending(range));
  const excess = settled.length - SPARE_RANGES - 2 * settled.filter(isLarge).length;
  if (excess <= 0) return [];
  const group = (within: MergeLimits): Run[] => findRuns(ranges, isBelow(fullBytes), within).flatMap((run) => fill(run, fullBytes));
  const groups = group(limits);
  const isEnough = groups.reduce((saved, { length }) => saved + length - 1, 0) >= excess;
  // Producers choose the timestamps. When these jump about, the limit on a range's time span gives way.
  return selectCheapest(isEnough ? groups : group({ ...limits, maxSpanMs: Number.POSITIVE_INFINITY }), excess + SLACK_RANGES);
}

/** Leaves out the ranges that would be copied again for little growth. */
function selectSimilar(run: Run): Run[] {
  if (run.length < TIER_RANGES) return [];
  const maxBytes = sizeOf(run) / TIER_GROWTH;
  if (run.every(({ sizeBytes }) => sizeBytes <= maxBytes)) return [run];
  const parts: CommittedRange[][] = [[]];
  for (const range of run) {
    if (range.sizeBytes > maxBytes) parts.push([]);
    else parts.at(-1)!.push(range);
  }
  return parts.flatMap(selectSimilar);
}

/** Divides a run into groups that have just reached `fullBytes`. */
function fill(run: Run, fullBytes: number): Run[] {
  const groups: CommittedRange[][] = [[]];
  let bytes = 0;
  for (const range of run) {
    if (bytes >= fullBytes || bytes + range.sizeBytes > MAX_RUN_SHARE * fullBytes) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)!.push(range);
    bytes += range.sizeBytes;
  }
  return groups.filter(({ length }) => length > 1);
}

/**
 * The groups that save `count` ranges for the fewest bytes, in offset order. Among groups of about the same price the newest win. They stay
 * the longest, and partitions that share objects choose the same objects.
 */
function selectCheapest(groups: readonly Run[], count: number): Run[] {
  const priced = groups.map((run, at) => ({ run, at, price: Math.floor(Math.log2(1 + sizeOf(run) / (run.length - 1)) / 2) }));
  priced.sort((left, right) => left.price - right.price || right.at - left.at);
  let saved = 0;
  const chosen = priced.filter(({ run }) => {
    const isNeeded = saved < count;
    saved += run.length - 1;
    return isNeeded;
  });
  return chosen.sort((left, right) => left.at - right.at).map(({ run }) => run);
}
