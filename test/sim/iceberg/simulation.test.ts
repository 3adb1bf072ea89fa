// Slow: `npm test` leaves this file to CI.
/** Fixed seeds of the scenarios with Iceberg tables. `scripts/soak.ts --tables` runs fresh ones. */
import { expect, test } from "bun:test";
import { IcebergTally } from "../checkers/iceberg-model.ts";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { ICEBERG_HAZARDS } from "../faults/iceberg-strikes.ts";
import { runSimulation } from "../simulation.ts";

const TIMEOUT_MS = 300_000;
/** One or two are usual. */
const MAX_SEEDS = 8;

test(
  "the tables have what a read_committed consumer gets, with two committers, unknown outcomes and swept files",
  () => {
    const missing = new Set<string>(ICEBERG_HAZARDS);
    for (let seed = 1; seed <= MAX_SEEDS && missing.size > 0; seed++) {
      const result = runSimulation({ seed, minutes: 1.5, scenario: "lake-races" });
      expectNothingFound(result, 1.5);
      for (const strike of result.strikes.keys()) missing.delete(strike);
    }
    expect([...missing]).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "two runs of one seed with tables and failing brokers are the same, and find nothing",
  () => {
    const run = () => runSimulation({ seed: 1, minutes: 0.5, scenario: "lake-cluster" });
    const first = run();
    expectNothingFound(first, 0.5);
    expect([...first.tallies.keys()]).toContainValues(Object.values(IcebergTally));
    expect(run().traceHash).toBe(first.traceHash);
  },
  TIMEOUT_MS,
);

test(
  "a table does not stop for compacted offsets that another committer has added during a job",
  () => expectNothingFound(runSimulation({ seed: 9033, minutes: 4, scenario: "lake-compaction" }), 4),
  TIMEOUT_MS,
);
