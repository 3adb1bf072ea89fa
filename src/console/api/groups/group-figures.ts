/** Sums, orders and pages of the routes for groups. */

type Key = string | number | bigint | null;

/** Null if no part is known. */
export function sumLag(parts: readonly { readonly lag: bigint | null }[]): bigint | null {
  return parts.reduce<bigint | null>((sum, { lag }) => (lag === null ? sum : (sum ?? 0n) + lag), null);
}

export const toText = (value: bigint | null): string | null => (value === null ? null : String(value));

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
