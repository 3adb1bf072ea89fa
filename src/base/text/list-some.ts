/** Names the first items of a list in a message, and counts the others. */

export interface ListStyle<Item> {
  /** Formats an item. It is called only for the items that the message names, and not for those that it only counts. */
  readonly show?: (item: Item) => string;
  /** The words between the last named item and the number of the others, as in "a, b and 3 more". */
  readonly and?: " and" | ", and";
}

/** With a `mostCount` of 2, five items give "a, b and 3 more". */
export function listSome<Item>(items: readonly Item[], mostCount: number, { show = String, and = " and" }: ListStyle<Item> = {}): string {
  const named = items.slice(0, mostCount).map((item) => show(item));
  return named.join(", ") + (items.length > mostCount ? `${and} ${items.length - mostCount} more` : "");
}
