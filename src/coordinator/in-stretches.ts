/**
 * Runs a long loop over a coordinator's state in short slices, so that requests are served in between. It is for work that clients wait
 * for, such as a load. Background work uses `Turns`, which gives it a smaller share of a busy event loop.
 */
import type { Clock } from "../base/clock.ts";

/** How long one turn of a walk, or of a load, lasts. */
export const STRETCH_MS = 5;

/**
 * Visits each item in order; between two visits anything else may run, and change what the items stand for. The first stretch is part of the caller's turn. Ends early when
 * `isOver` says so after a pause.
 */
export async function inStretches<Item>(
  clock: Clock,
  items: Iterable<Item>,
  visit: (item: Item) => void,
  isOver: () => boolean,
): Promise<void> {
  let startedMs = clock.monotonicMs();
  for (const item of items) {
    visit(item);
    if (clock.monotonicMs() - startedMs < STRETCH_MS) continue;
    await clock.sleep(0);
    if (isOver()) return;
    startedMs = clock.monotonicMs();
  }
}
