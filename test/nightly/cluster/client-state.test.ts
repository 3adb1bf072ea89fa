// Watches: src/partition/producers src/partition/opening/stateless-tail.ts src/transaction/transactional-ids.ts src/flow/client-state.ts src/flow/state src/server/application-connections.ts src/group/group-memory.ts src/group/group-sizes.ts test/chaos/client-state
/** Each kind of client state at ten times its limit, through a kill. `-t NAME` runs one flood. */
import { expect } from "bun:test";
import { floodCluster, floodLoneBroker } from "../../chaos/client-state/flooded-cluster.ts";
import { FLOODS } from "../../chaos/client-state/floods.ts";
import { canLimitMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { testIf } from "../../support/tools.ts";

const take = testIf(canLimitMemory, noLimitedMemory);

/** These leave state in the bucket, which a takeover doubles. With many addresses, they also use up the reserve. */
const FROM_MANY_ADDRESSES = ["producers", "transactional-ids", "offsets", "classic-members", "share-state"];
const RUNS = Object.entries(FLOODS).flatMap(([name, flood]) =>
  (FROM_MANY_ADDRESSES.includes(name) ? [1, 100] : [1]).map((addresses) => ({ name, flood, addresses })),
);

for (const { name, flood, addresses } of RUNS)
  take(
    `${name} from ${addresses} addresses: no broker exceeds its memory, a neighbour works, and the application is named`,
    async () => {
      const { kills, peakBytes, items, shown } = await floodCluster(flood, addresses);
      console.log(`${name}: ${items.join(", ")} items; peaks of ${peakBytes.map((bytes) => Math.round(bytes / 2 ** 20)).join(", ")} MiB`);
      expect(kills).toBe(0);
      for (const text of shown) expect(text.replace(/\s+/g, " ")).toContain('The application "careless-');
    },
    900_000,
  );

take(
  "a lone broker keeps about as many members as would fill its memory without a limit",
  async () => {
    const { kills, peakBytes, items, shown } = await floodLoneBroker(FLOODS["classic-members"]!);
    console.log(`a lone broker: ${items[0]} members; a peak of ${Math.round(peakBytes[0]! / 2 ** 20)} MiB`);
    expect(kills).toBe(0);
    expect(items[0]).toBeGreaterThan(30_000);
    expect(shown[0]!.replace(/\s+/g, " ")).toContain('The application "careless-');
  },
  900_000,
);
