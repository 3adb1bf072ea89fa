// Slow: `npm test` leaves this file to CI.
import { expect, test } from "bun:test";
import { runFeatureSimulation } from "./feature-simulation.ts";
import { FEATURES } from "./stage.ts";

test.each([2, 5])(
  "seed %d finds nothing with all features at once",
  (seed) => {
    const { findings, tallies } = runFeatureSimulation({ seed, minutes: 2.5 }, [...FEATURES]);
    expect(findings).toEqual([]);
    for (const command of ["resync", "close"]) expect(tallies.get(command)).toBeGreaterThan(0);
  },
  300_000,
);
