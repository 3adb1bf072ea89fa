/** A cluster of three brokers under faults, short runs; `bun test/chaos/cluster.ts all` is the full one. Also: the clients and the verdict with one broker. */
import { describe, expect } from "bun:test";
import { testIf } from "../support/tools.ts";
import { hasWeir, weirMissing } from "../support/weir-process.ts";
import { hasLoadClients, noLoadClients } from "./cluster/load-clients.ts";
import { scenarios } from "./cluster/scenarios.ts";
import { runCluster } from "./cluster.ts";

const canRun = hasWeir && hasLoadClients;
const whyNot = hasWeir ? noLoadClients : weirMissing;

async function run(scenario: string, brokers: number): Promise<void> {
  const result = await runCluster({
    ...{ server: "weir", store: "file", scenario, brokers },
    ...{ rounds: 2, seconds: 1, seed: 1, transactions: true, partitions: 20, rate: 2 },
    log: (line) => console.log(line),
  });
  expect(result.findings).toEqual([]);
  expect(result.acknowledged).toBeGreaterThan(0);
}

describe("one broker under faults: nothing lost, duplicated, reordered or skipped", () => {
  testIf(canRun, whyNot)("kill -9", () => run("kill9", 1));
});

describe("three brokers under faults: nothing lost, duplicated, reordered or skipped", () => {
  // test/long/cluster/faults.test.ts has the others.
  for (const name of ["kill9", "sigterm"]) testIf(canRun, whyNot)(scenarios[name]?.about ?? name, () => run(name, 3));
});
