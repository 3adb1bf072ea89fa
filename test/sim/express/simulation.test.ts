// Slow: `npm test` leaves this file to CI.
/** A fixed seed of the scenarios with fast buckets. `scripts/soak.ts --express` runs fresh ones, and every scenario. */
import { expect, test } from "bun:test";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";

test("every log is served while fast buckets fail, and nothing is found", () => {
  const result = runSimulation({ seed: 1, minutes: 1, scenario: "express-outages" });
  expectNothingFound(result, 1);
  expect(result.tallies.get("served-without-fast-bucket")).toBeGreaterThan(0);
}, 300_000);
