/** Distinguishes a mistyped key from a key of another program. A mistyped key is very similar to a known key. */

/** Damerau-Levenshtein distance (optimal string alignment): insert, delete, replace, swap neighbours. Infinity as soon as it is more than `most`. */
function editDistance(left: string, right: string, most: number): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: right.length + 1 }, (_, index) => index);
  let leastOfLast = 0;
  for (let row = 1; row <= left.length; row++) {
    const current = [row];
    let least = row;
    for (let column = 1; column <= right.length; column++) {
      const isSame = left[row - 1] === right[column - 1];
      let best = Math.min((last[column] ?? 0) + 1, (current[column - 1] ?? 0) + 1, (last[column - 1] ?? 0) + (isSame ? 0 : 1));
      if (row > 1 && column > 1 && left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1]) {
        best = Math.min(best, (beforeLast[column - 2] ?? 0) + 1);
      }
      current.push(best);
      if (best < least) least = best;
    }
    if (least > most && leastOfLast > most) return Number.POSITIVE_INFINITY;
    leastOfLast = least;
    beforeLast = last;
    last = current;
  }
  return last[right.length] ?? 0;
}

/** The key length from which two wrong letters count as a typing mistake. Short keys can differ by two letters without being related. */
const LONG_KEY_LENGTH = 10;

/** Normalises a key for comparison, so that `num_partitions`, `numPartitions` and `Num.Partitions` are equal. */
const squeeze = (key: string): string => key.toLowerCase().replace(/[^a-z0-9]/g, "");

/**
 * Masks the words min, max, host and port, so that keys which differ only in those do not count as typos. `fetch.min.bytes` is not a
 * mistyped `fetch.max.bytes`, nor `advertised.port` a mistyped `advertised.host`.
 */
const hidePairs = (key: string): string => key.replace(/\b(min|max)\b/g, "?").replace(/\b(host|port)\b/g, "@");

/**
 * Returns the known key of which `unknown` is probably a typo, or undefined if there is none. One letter may differ, or two in a long key.
 * Case and separators are ignored.
 */
export function findMistypedKey(unknown: string, known: Iterable<string>): string | undefined {
  const squeezed = squeeze(unknown);
  let nearest: string | undefined;
  let leastDistance = Number.POSITIVE_INFINITY;
  for (const candidate of known) {
    const other = squeeze(candidate);
    const allowed = Math.min(other.length, squeezed.length) < LONG_KEY_LENGTH ? 1 : 2;
    if (Math.abs(other.length - squeezed.length) > allowed) continue;
    const distance = editDistance(squeezed, other, allowed);
    if (distance > allowed || distance >= leastDistance || hidePairs(unknown) === hidePairs(candidate)) continue;
    leastDistance = distance;
    nearest = candidate;
  }
  return nearest;
}
