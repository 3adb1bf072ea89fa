/**
 * Collects garbage before a large allocation. The runtime lets garbage grow to a multiple of the live memory, so a budget for live memory
 * alone does not keep a process within its limit.
 */

const CROWDED_SHARE = 0.6;
/**
 * A collection pauses the broker, so the next one waits until the process would have grown by this share of the room that is left. With a
 * limit of 1,000 MiB and 900 MiB after a collection, the next one comes at 925 MiB.
 */
const GROWTH_SHARE = 1 / 4;

/** Returns the function to call before `bytes` are allocated, in a process that may use `limitBytes`. */
export function prepareMakeRoom(limitBytes: number): (bytes: number) => void {
  let leastBytes = 0;
  return (bytes) => {
    const usedBytes = process.memoryUsage.rss();
    leastBytes = Math.min(leastBytes, usedBytes);
    const neededBytes = usedBytes + bytes;
    if (neededBytes < CROWDED_SHARE * limitBytes || neededBytes - leastBytes < GROWTH_SHARE * (limitBytes - leastBytes)) return;
    Bun.gc(true);
    leastBytes = process.memoryUsage.rss();
  };
}
