/** Searches, sorts and paginates the lists of the HTTP API. */
import type { PageQuery } from "./api-router.ts";

type Key = string | number | bigint | null;

/** Stable. Null comes last in both orders. */
export function sortBy<Item>(items: readonly Item[], keyOf: (item: Item) => Key, order: "asc" | "desc"): Item[] {
  const sign = order === "asc" ? 1 : -1;
  return items
    .map((item) => ({ item, key: keyOf(item) }))
    .sort(({ key: a }, { key: b }) => (a === b ? 0 : a === null ? 1 : b === null ? -1 : a < b ? -sign : sign))
    .map(({ item }) => item);
}

export function matches(search: string | undefined): (text: string) => boolean {
  const part = search?.toLowerCase() ?? "";
  return (text) => text.toLowerCase().includes(part);
}

export function takePage<Item>(items: readonly Item[], { skip, limit }: { readonly skip: number; readonly limit: number }): Item[] {
  return items.slice(skip, skip + limit);
}

/** One page of a list that is small enough to be read whole. `textsOf`: what is searched, and what the rows are sorted by. */
export function searchPage<Row>(rows: readonly Row[], query: PageQuery, textsOf: (row: Row) => readonly string[]) {
  const keyOf = (row: Row): string => textsOf(row).join("\0").toLowerCase();
  const isFound = matches(query.search);
  const found = rows.filter((row) => isFound(keyOf(row)));
  return { items: takePage(sortBy(found, keyOf, "asc"), query), total: found.length };
}
