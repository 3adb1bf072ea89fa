/** One page of a list that is small enough to be read whole. */

interface Wanted {
  readonly search?: string | undefined;
  readonly skip: number;
  readonly limit: number;
}

/** `textsOf`: what is searched, and what the rows are sorted by. */
export function searchPage<Row>(rows: readonly Row[], { search = "", skip, limit }: Wanted, textsOf: (row: Row) => readonly string[]) {
  const wanted = search.toLowerCase();
  const found = rows
    .map((row) => ({ row, key: textsOf(row).join("\0").toLowerCase() }))
    .filter(({ key }) => key.includes(wanted))
    .sort((left, right) => Number(left.key > right.key) - Number(left.key < right.key));
  return { items: found.slice(skip, skip + limit).map(({ row }) => row), total: found.length };
}
