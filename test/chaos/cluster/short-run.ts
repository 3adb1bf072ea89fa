/** Declares a test with a short run of a scenario, under a light load with transactions. */
import { expect } from "bun:test";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { runCluster } from "../cluster.ts";
import { hasLoadClients, noLoadClients } from "./load-clients.ts";
import { scenarios } from "./scenarios.ts";

export function testShortRun(scenario: string, { brokers = 3, rounds = 2, seed = 1 } = {}): void {
  const title = `${scenarios[scenario]?.about ?? scenario}, of ${brokers}: nothing lost, duplicated, reordered or skipped`;
  testIf(hasWeir && hasLoadClients, hasWeir ? noLoadClients : weirMissing)(title, async () => {
    const result = await runCluster({
      ...{ server: "weir", store: "file", scenario, brokers, rounds, seed },
      ...{ seconds: 1, transactions: true, partitions: 20, rate: 2 },
      log: (line) => console.log(line),
    });
    expect(result.findings).toEqual([]);
    expect(result.acknowledged).toBeGreaterThan(0);
  });
}
