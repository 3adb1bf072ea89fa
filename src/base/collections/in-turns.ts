/**
 * Loops over long lists that pause whenever their turn is over (`base/turns.ts`). Anything else may run between two items.
 *
 * An item is taken and visited in the same turn. So a loop over a Map or a Set never visits an item that was removed during a pause.
 */
import type { Turns } from "../turns.ts";

/** So many items are sorted or merged in one step. */
const STEP_ITEMS = 256;

export async function forEachInTurns<Item>(turns: Turns, items: Iterable<Item>, visit: (item: Item, index: number) => void): Promise<void> {
  let index = 0;
  for (const item of items) {
    visit(item, index++);
    if (turns.isOver) await turns.next();
  }
}

/** An item for which `convert` returns undefined is left out. */
export async function collectInTurns<Item, Result>(
  turns: Turns,
  items: Iterable<Item>,
  convert: (item: Item) => Result | undefined,
): Promise<Result[]> {
  const results: Result[] = [];
  await forEachInTurns(turns, items, (item) => {
    const result = convert(item);
    if (result !== undefined) results.push(result);
  });
  return results;
}

export function filterInTurns<Item>(turns: Turns, items: Iterable<Item>, isKept: (item: Item) => boolean): Promise<Item[]> {
  return collectInTurns(turns, items, (item) => (isKept(item) ? item : undefined));
}

export async function groupInTurns<Item, Key>(turns: Turns, items: Iterable<Item>, keyOf: (item: Item) => Key): Promise<Map<Key, Item[]>> {
  const groups = new Map<Key, Item[]>();
  await forEachInTurns(turns, items, (item) => groups.getOrInsert(keyOf(item), []).push(item));
  return groups;
}

/** As `toSorted`. */
export function sortInTurns<Item>(turns: Turns, items: readonly Item[], compare: (left: Item, right: Item) => number): Promise<Item[]> {
  return runInTurns(turns, sortInSteps(items, compare));
}

/** Runs a generator that yields wherever it may be paused. */
export async function runInTurns<Result>(turns: Turns, steps: Generator<undefined, Result>): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (turns.isOver) await turns.next();
  }
}

/** A stable merge sort. `items` must not change meanwhile. */
export function* sortInSteps<Item>(items: readonly Item[], compare: (left: Item, right: Item) => number): Generator<undefined, Item[]> {
  if (items.length <= STEP_ITEMS) return items.toSorted(compare);
  const middle = items.length >>> 1;
  const left = yield* sortInSteps(items.slice(0, middle), compare);
  const right = yield* sortInSteps(items.slice(middle), compare);
  const merged: Item[] = [];
  for (let atLeft = 0, atRight = 0; merged.length < items.length; ) {
    const isLeft = atRight === right.length || (atLeft < left.length && compare(left[atLeft]!, right[atRight]!) <= 0);
    if (merged.push(isLeft ? left[atLeft++]! : right[atRight++]!) % STEP_ITEMS === 0) yield;
  }
  return merged;
}
