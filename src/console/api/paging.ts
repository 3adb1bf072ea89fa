/** Searches, sorts and paginates the lists of the HTTP API. */

import { collectInSlices, filterInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import type { PageQuery } from "./api-router.ts";

type Key = string | number | bigint | null;

/**
 * Sorts the items by `keyOf`, in time slices between which the event loop runs. The sort is stable. Items with a null key come last, in
 * ascending and in descending order.
 */
export async function sortBy<Item>(
  slices: TimeSlices,
  items: Iterable<Item>,
  keyOf: (item: Item) => Key,
  order: "asc" | "desc",
): Promise<Item[]> {
  const sign = order === "asc" ? 1 : -1;
  const keyed = await collectInSlices(slices, items, (item) => ({ item, key: keyOf(item) }));
  const sorted = await sortInSlices(slices, keyed, ({ key: a }, { key: b }) =>
    a === b ? 0 : a === null ? 1 : b === null ? -1 : a < b ? -sign : sign,
  );
  return collectInSlices(slices, sorted, ({ item }) => item);
}

export function matches(search: string | undefined): (text: string) => boolean {
  const part = search?.toLowerCase() ?? "";
  return (text) => text.toLowerCase().includes(part);
}

export function takePage<Item>(items: readonly Item[], { skip, limit }: { readonly skip: number; readonly limit: number }): Item[] {
  return items.slice(skip, skip + limit);
}

/**
 * Filters `rows` by the query's search text, sorts them, and returns the requested page. `textsOf` returns the texts of a row that are
 * searched, and that the rows are sorted by.
 */
export async function searchPage<Row>(slices: TimeSlices, rows: Iterable<Row>, query: PageQuery, textsOf: (row: Row) => readonly string[]) {
  const keyOf = (row: Row): string => textsOf(row).join("\0").toLowerCase();
  const isFound = matches(query.search);
  const found = await filterInSlices(slices, rows, (row) => !query.search || isFound(keyOf(row)));
  return { items: takePage(await sortBy(slices, found, keyOf, "asc"), query), total: found.length };
}
