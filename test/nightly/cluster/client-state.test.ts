// Watches: src/partition/producers src/transaction/transactional-ids.ts src/flow/client-state.ts src/flow/state src/group/group-memory.ts src/group/group-sizes.ts test/chaos/client-state
/** Each kind of client state at ten times its limit, through a kill. `-t NAME` runs one flood. */
import { expect, test } from "bun:test";
import { floodCluster } from "../../chaos/client-state/flooded-cluster.ts";
import { FLOODS } from "../../chaos/client-state/floods.ts";

test.each(Object.entries(FLOODS))(
  "%s: no broker exceeds its memory, a neighbour works, and the application is named",
  async (name, flood) => {
    const { memoryBytes, peakBytes, items, shown } = await floodCluster(flood);
    console.log(`${name}: ${items.join(", ")} items; peaks of ${peakBytes.map((bytes) => Math.round(bytes / 2 ** 20)).join(", ")} MiB`);
    expect(Math.max(...peakBytes)).toBeLessThan(memoryBytes);
    for (const text of shown) expect(text.replace(/\s+/g, " ")).toContain('The application "careless-');
  },
  900_000,
);
