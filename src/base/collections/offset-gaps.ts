/**
 * Pure functions that count the records between two offsets when there are gaps. A gap is a range of offsets that a partition has skipped
 * after a restore, a lost WAL or the failover of a cluster link. All record counts and lags that subtract offsets must use this file.
 * Brokers find the gaps with `partition/offset-gap.ts`, and clients request them with `client/admin/topics/read-gaps.ts`.
 */

/**
 * The number of offsets that one empty record batch can cover. A partition skips offsets by writing such batches, so the length of every
 * offset gap is a multiple of this.
 */
export const GAP_STEP = 2 ** 31;

/**
 * The minimum size of an offset gap. That is a range of offsets that a partition skips after a cluster link's failover, a restore or the
 * loss of a WAL.
 */
export const SHORTEST_GAP = 2 * GAP_STEP;

/**
 * An offset range [start, end) that contains a gap of skipped offsets. If the gap's exact position is unknown, the range is wider than the
 * gap, and contains records too. Their number is the range's length modulo `GAP_STEP`. For example, a length of 2^31 + 5 means one gap and
 * 5 records.
 */
export type Gap = readonly [start: number, end: number];
export type Gaps = readonly Gap[] | undefined;

/**
 * Converts a difference of two offsets to a record count, by removing the skipped offsets. It is correct only for fewer than `GAP_STEP`
 * records, such as those of one response.
 */
export const dropWholeGaps = (offsets: number): number => offsets % GAP_STEP;

/**
 * Returns whether a range of offsets consists of a gap and at most `mostRecords` other offsets. Those below `logStartOffset` need not
 * count, because the first range of a copied partition begins at 0, wherever its source begins.
 */
export function hasGap([start, end]: Gap, logStartOffset: number, mostRecords: number): boolean {
  return [start, Math.max(start, logStartOffset)].some((from) => end - from >= GAP_STEP && dropWholeGaps(end - from) <= mostRecords);
}

function countInGap([start, end]: Gap, from: number, to: number): number {
  const offsets = Math.max(0, Math.min(end, to) - Math.max(start, from));
  const rest = dropWholeGaps(offsets);
  // `offsets` is the length of the overlap between [from, to) and the gap's range. Normally `rest` is the number of records in that
  // overlap. If it exceeds the number of records in the gap's whole range, then `from` or `to` lies among the skipped offsets. In that case
  // the whole overlap counts as skipped.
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

/**
 * Returns an offset that lies at least `records` records before `end`. Skipped offsets (`gaps`) do not count as records. The result can be
 * below the log start offset.
 */
export function stepBack(end: bigint, records: bigint, gaps: Gaps): bigint {
  return (gaps ?? []).reduceRight(
    (start, gap) => (gap[1] > start ? start - BigInt(countInGap(gap, gap[0], Number(end))) : start),
    end - records,
  );
}
