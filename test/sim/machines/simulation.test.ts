// Slow: `npm test` leaves this file to CI.
/** Fixed seeds of the scenarios with hosts. `scripts/soak.ts --machines` runs fresh ones, and every scenario. */
import { expect, test } from "bun:test";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";
import { MACHINE_SCENARIOS, SINGLE_STRIKE_SCENARIOS } from "./scenarios.ts";

const TIMEOUT_MS = 300_000;

test("every scenario with hosts has transactions and both group protocols", () => {
  const lacking = [...MACHINE_SCENARIOS, ...SINGLE_STRIKE_SCENARIOS].filter(
    ({ transactionWorkers, members, subscribers }) => transactionWorkers === 0 || members === 0 || subscribers === 0,
  );
  expect(lacking.map(({ name }) => name)).toEqual([]);
});

test(
  "two runs of one seed on hosts of all kinds are the same, and find nothing",
  () => {
    const run = () => runSimulation({ seed: 1, minutes: 0.4, scenario: "machines-storm" });
    const first = run();
    expectNothingFound(first, 0.4);
    expect(run().traceHash).toBe(first.traceHash);
  },
  TIMEOUT_MS,
);

test(
  "a zombie that goes on writing is taken over and questioned, and nothing is found",
  () => {
    const result = runSimulation({ seed: 1, minutes: 0.5, scenario: "machines-peer-zombie-writes" });
    expectNothingFound(result, 0.5);
    expect(result.load.takeovers).toBeGreaterThan(0);
    for (const operation of ["witness-poll", "end-txn", "heartbeat", "consumer-heartbeat"])
      expect([...result.operationsByKind.keys()]).toContain(operation);
  },
  TIMEOUT_MS,
);
