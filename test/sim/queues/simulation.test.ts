// Slow: `npm test` leaves this file to CI.
/** Fixed seeds of the scenarios with share groups. `scripts/soak.ts --queues` runs fresh ones. */
import { expect, test } from "bun:test";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";

const TIMEOUT_MS = 300_000;

test(
  "two runs of one seed with share groups on one broker are the same, and find nothing",
  () => {
    const run = () => runSimulation({ seed: 1, minutes: 1, scenario: "queues-cleaned" });
    const first = run();
    expectNothingFound(first, 1);
    expect([...first.tallies.keys()]).toContainValues(["end: accepted", "end: rejected", "again: release", "again: expired lock"]);
    expect(run().traceHash).toBe(first.traceHash);
  },
  TIMEOUT_MS,
);

test(
  "share groups go on over moves and strikes at hosts, and nothing is found",
  () => {
    const result = runSimulation({ seed: 2, minutes: 0.5, scenario: "queues-storm" });
    expectNothingFound(result, 0.5);
    expect([...result.tallies.keys()]).toContainValues(["end: accepted", "end: aborted", "dead letter", "deferred"]);
  },
  TIMEOUT_MS,
);
