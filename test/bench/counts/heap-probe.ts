/** Preloaded into the broker by `../path-counts.ts`. At SIGUSR2 it prints what the heap holds. The collector is off, so nothing was freed. */
import { heapStats } from "bun:jsc";

process.on("SIGUSR2", () => {
  const { heapCapacity, objectTypeCounts } = heapStats();
  const objects = Object.values(objectTypeCounts).reduce((sum, count) => sum + count, 0);
  console.log(`heap-probe ${JSON.stringify({ objects, promises: objectTypeCounts.Promise ?? 0, bytes: heapCapacity })}`);
});
