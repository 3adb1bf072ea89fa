/** Lists of disjoint ranges of offsets, in rising order. */

/** The index of the first range that ends at or above the offset, or the length of the list. */
export function findRangeIndex(ranges: readonly { readonly lastOffset: number }[], offset: number): number {
  let low = 0;
  for (let high = ranges.length; low < high;) {
    const middle = (low + high) >> 1;
    if (ranges[middle]!.lastOffset < offset) low = middle + 1;
    else high = middle;
  }
  return low;
}
