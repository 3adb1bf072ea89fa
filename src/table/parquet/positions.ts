/** Lists of row positions in a Parquet file, for Iceberg's position deletes. */

export function isRising(positions: Uint32Array): boolean {
  for (let at = 1; at < positions.length; at++) if (positions[at]! <= positions[at - 1]!) return false;
  return true;
}

export function concatPositions(lists: readonly Uint32Array[]): Uint32Array {
  if (lists.length === 1) return lists[0]!;
  const all = new Uint32Array(lists.reduce((count, list) => count + list.length, 0));
  let at = 0;
  for (const list of lists) {
    all.set(list, at);
    at += list.length;
  }
  return all;
}

/** Returns the positions in ascending order and without duplicates. It may sort `positions` in place. */
export function sortDistinct(positions: Uint32Array): Uint32Array {
  return isRising(positions) ? positions : positions.sort().filter((position, at) => at === 0 || position !== positions[at - 1]);
}
