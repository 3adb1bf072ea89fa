/**
 * Loops over long lists that yield to the event loop whenever their time slice is over (`base/time-slices.ts`). Anything else may run
 * between two items. They are for async functions. Work that must end synchronously when it is short uses `base/work/steps.ts`.
 *
 * An item is taken and visited in the same time slice. So a loop over a Map or a Set never visits an item that was removed during a pause.
 */
import type { TimeSlices } from "../time-slices.ts";
import { sortInSteps } from "../work/steps.ts";

export async function forEachInSlices<Item>(
  slices: TimeSlices,
  items: Iterable<Item>,
  visit: (item: Item, index: number) => void,
): Promise<void> {
  let index = 0;
  for (const item of items) {
    visit(item, index++);
    if (slices.isOver) await slices.next();
  }
}

/**
 * Maps the items to a list of results, and yields to the event loop between time slices. An item for which `convert` returns undefined is
 * left out.
 */
export async function collectInSlices<Item, Result>(
  slices: TimeSlices,
  items: Iterable<Item>,
  convert: (item: Item) => Result | undefined,
): Promise<Result[]> {
  const results: Result[] = [];
  await forEachInSlices(slices, items, (item) => {
    const result = convert(item);
    if (result !== undefined) results.push(result);
  });
  return results;
}

export function filterInSlices<Item>(slices: TimeSlices, items: Iterable<Item>, isKept: (item: Item) => boolean): Promise<Item[]> {
  return collectInSlices(slices, items, (item) => (isKept(item) ? item : undefined));
}

export async function groupInSlices<Item, Key>(
  slices: TimeSlices,
  items: Iterable<Item>,
  keyOf: (item: Item) => Key,
): Promise<Map<Key, Item[]>> {
  const groups = new Map<Key, Item[]>();
  await forEachInSlices(slices, items, (item) => groups.getOrInsert(keyOf(item), []).push(item));
  return groups;
}

/** Sorts like `toSorted`, but yields to the event loop between time slices. `items` must not change meanwhile. */
export async function sortInSlices<Item>(
  slices: TimeSlices,
  items: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Promise<Item[]> {
  const steps = sortInSteps(items, compare);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (slices.isOver) await slices.next();
  }
}
