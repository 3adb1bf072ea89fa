/**
 * Counts records across gaps: the offsets that a partition skips after a restore, a lost WAL or a link's failover. Each count of records
 * and each lag that subtracts offsets does it here. Brokers know the gaps by `partition/offset-gap.ts`, and clients ask them with
 * `client/admin/topics/read-gaps.ts`. Pure.
 */

/** The length of a gap is a multiple of this, which is the number of offsets that one empty batch covers. */
export const GAP_STEP = 2 ** 31;

/**
 * An offset range that contains a gap. Its length modulo `GAP_STEP` is the number of records in it. That number is not 0 if only the stored
 * range is known, and not the gap's position in it.
 */
export type Gap = readonly [start: number, end: number];
export type Gaps = readonly Gap[] | undefined;

/** Removes the gaps from a number of offsets that cannot hold `GAP_STEP` records, such as those of one response. */
export const dropWholeGaps = (offsets: number): number => offsets % GAP_STEP;

function countInGap([start, end]: Gap, from: number, to: number): number {
  const offsets = Math.max(0, Math.min(end, to) - Math.max(start, from));
  const rest = dropWholeGaps(offsets);
  // If the remainder exceeds the range's record count, `from` or `to` lies within the gap itself.
  return rest <= dropWholeGaps(end - start) ? offsets - rest : offsets;
}

/**
 * Returns the number of records in [from, to), which is at least 0. Transaction markers, and records that log compaction has removed, count
 * too.
 */
export function countRecords(from: number, to: number, gaps: Gaps): number {
  return (gaps ?? []).reduce((left, gap) => left - countInGap(gap, from, to), Math.max(0, to - from));
}

/** As `countRecords`. Another server's offsets may be above 2^53. */
export function countBigRecords(from: bigint, to: bigint, gaps: Gaps): bigint {
  return (gaps ?? []).reduce((left, gap) => left - BigInt(countInGap(gap, Number(from), Number(to))), to > from ? to - from : 0n);
}

/**
 * Subtracts the gaps from a `lag` that counts from `offset`. A share group's lag already excludes a gap that the group has completed out of
 * order.
 */
export function subtractGaps(lag: number, offset: number, gaps: Gaps): number {
  return (gaps ?? []).reduce((left, gap) => {
    const skipped = countInGap(gap, offset, gap[1]);
    return skipped <= left ? left - skipped : left;
  }, lag);
}

/** An offset from which at least `records` records lie before `end`. It can be below the log start. */
export function stepBack(end: bigint, records: bigint, gaps: Gaps): bigint {
  return (gaps ?? []).reduceRight(
    (start, gap) => (gap[1] > start ? start - BigInt(countInGap(gap, gap[0], Number(end))) : start),
    end - records,
  );
}
