/**
 * Pure functions that count the records between two offsets when there are gaps. A gap is a range of offsets that a partition has skipped
 * after a restore, a lost WAL or the failover of a cluster link. All record counts and lags that subtract offsets must use this file.
 * Brokers find the gaps with `partition/offset-gap.ts`, and clients request them with `client/admin/topics/read-gaps.ts`.
 */

/** The length of a gap is a multiple of this, which is the number of offsets that one empty batch covers. */
export const GAP_STEP = 2 ** 31;

/**
 * An offset range that contains a gap. Its length modulo `GAP_STEP` is the number of records in it. That number is not 0 if only the stored
 * range is known, and not the gap's position in it.
 */
export type Gap = readonly [start: number, end: number];
export type Gaps = readonly Gap[] | undefined;

/**
 * Converts a difference of two offsets to a record count, by removing the skipped offsets. It is correct only for fewer than `GAP_STEP`
 * records, such as those of one response.
 */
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

/** Like `countRecords`, but with bigints, because the offsets of another Kafka server may be above 2^53. */
export function countBigRecords(from: bigint, to: bigint, gaps: Gaps): bigint {
  return (gaps ?? []).reduce((left, gap) => left - BigInt(countInGap(gap, Number(from), Number(to))), to > from ? to - from : 0n);
}

/**
 * Subtracts the skipped offsets after `offset` from a consumer lag that was counted from `offset`. A gap that is larger than the remaining
 * lag is not subtracted. That happens for a share group that has completed the gap out of order, because its lag already excludes the gap.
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
