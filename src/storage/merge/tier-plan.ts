/**
 * Chooses which merged offset ranges of a partition are merged again, so that its metadata stays small however long it lives. The code has
 * no side effects.
 *
 * Two rules limit how often a byte is rewritten:
 * - Tiny ranges are joined when there are at least 16 in a row and none is more than an eighth of the result. So a byte is copied again
 *   only when its range grows eightfold, until the range no longer counts as tiny.
 * - Larger ranges are joined only when the partition has too many ranges, and then up to the size of a whole object. Their bytes are not
 *   copied again after that. Ranges that count as large are never joined.
 */
import type { CommittedRange } from "../ports.ts";
import { findRuns, MAX_RUN_SHARE, type MergeLimits, sizeOf } from "./merge-plan.ts";

type Run = readonly CommittedRange[];

/**
 * Limits how many offset ranges one partition has in the metadata. A partition may have this many small ranges, plus one more for each
 * large range. For example, 100 large ranges allow 700 small ones. Above the limit, small ranges are merged again. Up to 360 newly uploaded
 * ranges that await their first merge do not count.
 */
export const SPARE_RANGES = 600;
/**
 * If a partition has too many offset ranges, merging reduces their number to this many below the limit. The next few new ranges then cause
 * no further merge.
 */
const SLACK_RANGES = 16;
const FULL_RANGE_BYTES = 64 * 1024 * 1024;
const TINY_SHARE = 1 / 256;
export const TIER_RANGES = 16;
const TIER_GROWTH = 8;

export interface TierOptions {
  readonly limits: MergeLimits;
  readonly objectBytes: number;
  /**
   * True if the cluster has very many partitions and offset ranges. The default is false. Normally, only tiny ranges are merged again while
   * a partition is below its limit on ranges. With this option, every range that is not large counts as tiny.
   */
  readonly isCrowded?: boolean;
  readonly isLarge: (range: CommittedRange) => boolean;
  /** Returns whether an offset range is still in the object in which it was uploaded, and awaits its first merge. */
  readonly isPending: (range: CommittedRange) => boolean;
  /** Returns whether merging may read an offset range. It is false for a damaged range. */
  readonly canCopy: (range: CommittedRange) => boolean;
}

/** Chooses the offset ranges of a partition to merge again. Each list in the result has consecutive ranges that become one range. */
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
  // Ignore the limit on a merged range's time span if too few ranges can be merged within that limit. That happens if producers send
  // timestamps that are far out of order.
  return selectCheapest(isEnough ? groups : group({ ...limits, maxSpanMs: Number.POSITIVE_INFINITY }), excess + SLACK_RANGES);
}

/**
 * Given consecutive offset ranges, returns the sublists that are worth merging into one range each. A sublist needs at least 16 ranges, and
 * none may be more than an eighth of their total size. A larger range is left out, because it would be copied again and grow only a little.
 */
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

/** Divides a list of consecutive offset ranges into groups to merge. A group ends as soon as it has reached `fullBytes`. */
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
 * Each of `groups` is a list of offset ranges that could be merged into one. This chooses groups that together reduce the number of ranges
 * by `count`, while copying the fewest bytes. The result is in offset order.
 *
 * Among groups of about the same cost, the newest are preferred, because retention keeps them the longest. That rule also makes partitions
 * that share objects choose the same objects to merge.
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
