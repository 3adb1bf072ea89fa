/** One round of each fault of three brokers that `test/chaos/cluster.test.ts` leaves out. */
import { expect } from "bun:test";
import { hasLoadClients, noLoadClients } from "../../chaos/cluster/load-clients.ts";
import { runCluster } from "../../chaos/cluster.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

for (const scenario of ["kill9-controller", "sigstop", "rolling", "all-killed", "suspicion", "move", "paused-move"]) {
  testIf(hasWeir && hasLoadClients, hasWeir ? noLoadClients : weirMissing)(
    `${scenario}: nothing lost, duplicated, reordered or skipped`,
    async () => {
      const result = await runCluster({
        ...{ server: "weir", store: "file", scenario, brokers: 3 },
        ...{ rounds: 1, seconds: 1, seed: 2, transactions: true, partitions: 20, rate: 2 },
        log: (line) => console.log(line),
      });
      expect(result.findings).toEqual([]);
      expect(result.acknowledged).toBeGreaterThan(0);
    },
  );
}
