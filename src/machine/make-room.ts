/**
 * Collects garbage before a large allocation. The runtime lets garbage grow to a multiple of the live memory, so a budget for live memory
 * alone does not keep a process within its limit.
 */
import type { Clock } from "../base/clock.ts";

const CROWDED_SHARE = 0.6;
/**
 * A collection pauses the broker, so the next one waits until the process would have grown by this share of the room that is left. With a
 * limit of 1,000 MiB and 900 MiB after a collection, the next one comes at 925 MiB.
 */
const GROWTH_SHARE = 1 / 4;

/** A request's memory is still referenced in the iteration of the event loop in which it ends. */
const GARBAGE_DELAY_MS = 100;
/** After a large request, room is made for this share of the limit. So its garbage is collected if half of the memory is used. */
const NEXT_REQUEST_SHARE = 0.1;

interface CollectorOptions {
  readonly limitBytes: number;
  readonly clock: Pick<Clock, "schedule">;
  readonly readBytes?: () => number;
  readonly collect?: () => void;
}

/** Returns `makeRoom`, to call before `bytes` are allocated, and `onGarbage`, to call when a large request has ended. */
export function makeCollector({ limitBytes, clock, readBytes = process.memoryUsage.rss, collect = () => Bun.gc(true) }: CollectorOptions) {
  let leastBytes = 0;
  let isDue = false;
  const makeRoom = (bytes: number): void => {
    const usedBytes = readBytes();
    leastBytes = Math.min(leastBytes, usedBytes);
    const neededBytes = usedBytes + bytes;
    if (neededBytes < CROWDED_SHARE * limitBytes || neededBytes - leastBytes < GROWTH_SHARE * (limitBytes - leastBytes)) return;
    collect();
    leastBytes = readBytes();
  };
  const onGarbage = (): void => {
    if (isDue) return;
    isDue = true;
    clock.schedule(GARBAGE_DELAY_MS, () => {
      isDue = false;
      makeRoom(NEXT_REQUEST_SHARE * limitBytes);
    });
  };
  return { makeRoom, onGarbage };
}
