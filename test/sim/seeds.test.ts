// Slow: `npm test` leaves this file to CI.
/** The seeds that once failed, and some that belong to this commit. `scripts/soak.ts` runs many of those. */
import { test } from "bun:test";
import { expectNothingFound } from "./expect-nothing-found.ts";
import { readFirstSeed } from "./fresh-seeds.ts";
import { REGRESSIONS } from "./regressions.ts";
import { SCENARIOS } from "./scenarios.ts";
import { runSimulation } from "./simulation.ts";

const FRESH_SEEDS = 6;
const FRESH_MINUTES = 1;

for (const { seed, scenario, minutes, found } of REGRESSIONS) {
  test(`seed ${seed} (${scenario}) does not fail again: ${found}`, () => {
    expectNothingFound(runSimulation({ seed, scenario, minutes }), minutes);
  });
}

const firstSeed = readFirstSeed();
for (let seed = firstSeed; seed < firstSeed + FRESH_SEEDS; seed++) {
  const scenario = SCENARIOS[seed % SCENARIOS.length]?.name;
  test(`this commit's seed ${seed} (${scenario}) ends without a finding`, () => {
    expectNothingFound(runSimulation({ seed, scenario, minutes: FRESH_MINUTES }), FRESH_MINUTES);
  });
}
