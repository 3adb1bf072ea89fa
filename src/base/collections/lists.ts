/** Small tools for lists, which the runtime lacks. */

export function isSameList<Item>(a: readonly Item[], b: readonly Item[]): boolean {
  return a === b || (a.length === b.length && a.every((item, index) => item === b[index]));
}

/** Splits the items into consecutive groups of at most `maxBytes`. A larger item is alone in its group. */
export function* groupBySize<Item>(items: Iterable<Item>, maxBytes: number, sizeOf: (item: Item) => number): Generator<Item[]> {
  let group: Item[] = [];
  let groupBytes = 0;
  for (const item of items) {
    const bytes = sizeOf(item);
    if (group.length > 0 && groupBytes + bytes > maxBytes) {
      yield group;
      group = [];
      groupBytes = 0;
    }
    group.push(item);
    groupBytes += bytes;
  }
  if (group.length > 0) yield group;
}

/**
 * Binary search. Returns the first index in [from, to) for which `holds` is true, or `to` if there is none. `holds` must also be true for
 * all later indexes.
 */
export function findFirstIndex(from: number, to: number, holds: (index: number) => boolean): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/**
 * Calls `work` for each item in order, with at most `atOnce` calls in progress at a time. It rejects with the first failure, but the
 * remaining items are still processed.
 */
export async function forEachAtOnce<Item>(items: Iterable<Item>, atOnce: number, work: (item: Item) => Promise<unknown>): Promise<void> {
  const waiting = items[Symbol.iterator]();
  const runLane = async (): Promise<void> => {
    for (let next = waiting.next(); !next.done; next = waiting.next()) await work(next.value);
  };
  await Promise.all(Array.from({ length: atOnce }, runLane));
}

/**
 * Like `forEachAtOnce`, but returns the results in the order of the items. After a failure it begins no further call. It waits for those in
 * progress, and rejects with the failure of the earliest item.
 */
export async function mapAtOnce<Item, Result>(
  items: readonly Item[],
  atOnce: number,
  work: (item: Item, index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  let failure: { readonly index: number; readonly error: unknown } | undefined;
  await forEachAtOnce(items.entries(), atOnce, async ([index, item]) => {
    try {
      if (failure === undefined) results[index] = await work(item, index);
    } catch (error) {
      if (failure === undefined || index < failure.index) failure = { index, error };
    }
  });
  if (failure !== undefined) throw failure.error;
  return results;
}

/** The names that occur more than once. */
export function findRepeated(names: Iterable<string>): Set<string> {
  const seen = new Set<string>();
  const repeated = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) repeated.add(name);
    seen.add(name);
  }
  return repeated;
}
