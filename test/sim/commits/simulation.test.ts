// Slow: `npm test` leaves this file to CI.
/** Each scenario with asynchronous commits once, with a fixed seed. */
import { expect, test } from "bun:test";
import { OVERLAPPING_COMMIT } from "../checkers/commit-model.ts";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";
import { COMMIT_SCENARIOS } from "./scenarios.ts";

const MINUTES = 0.5;

test.each(COMMIT_SCENARIOS.map(({ name }) => name))("scenario %s has commits that overlap, and ends without a finding", (scenario) => {
  const result = runSimulation({ seed: 1, minutes: MINUTES, scenario });
  expectNothingFound(result, MINUTES);
  expect(result.tallies.get(OVERLAPPING_COMMIT)).toBeGreaterThan(10);
});
