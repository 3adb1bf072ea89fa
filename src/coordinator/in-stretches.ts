/**
 * Runs a long loop over a coordinator's state in short time slices, so that the event loop serves requests in between. Use it for work that
 * clients wait for, such as loading a partition of an internal topic. Background work uses `TimeSlices` instead, which gets less time when
 * the event loop is busy.
 */
import type { Clock } from "../base/clock.ts";

/** How long `inStretches` runs a loop before it yields to the event loop. */
export const STRETCH_MS = 5;

/**
 * Visits each item in order. Other code may run between two visits, and change the state that the items refer to. The first slice runs
 * synchronously in the caller. The loop ends early if `isOver` returns true after a pause.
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
