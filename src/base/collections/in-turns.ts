/**
 * Loops over long lists that yield to the event loop whenever their time slice (turn) is over (`base/turns.ts`). Anything else may run
 * between two items. They are for async functions. Work that must end synchronously when it is short uses `base/work/steps.ts`.
 *
 * An item is taken and visited in the same turn. So a loop over a Map or a Set never visits an item that was removed during a pause.
 */
import type { Turns } from "../turns.ts";
import { sortInSteps } from "../work/steps.ts";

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

/** As `toSorted`. `items` must not change meanwhile. */
export async function sortInTurns<Item>(
  turns: Turns,
  items: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Promise<Item[]> {
  const steps = sortInSteps(items, compare);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (turns.isOver) await turns.next();
  }
}
