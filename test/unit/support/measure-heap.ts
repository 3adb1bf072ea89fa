/** Measures the heap for tests of memory. Garbage of other tests in the same process can be freed between two measurements. */
import { heapStats } from "bun:jsc";

/** Returns the bytes on the heap after a full collection. */
export function measureHeap(): number {
  Bun.gc(true);
  return heapStats().heapSize;
}
