// Slow: `npm test` leaves this file to CI.
/** The seeds that once failed. `scripts/soak.ts` searches new ones. */
import { test } from "bun:test";
import { expectNothingFound } from "./expect-nothing-found.ts";
import { REGRESSIONS } from "./regressions.ts";
import { runSimulation } from "./simulation.ts";

for (const { seed, scenario, minutes, found } of REGRESSIONS) {
  test(`seed ${seed} (${scenario}) does not fail again: ${found}`, () => {
    expectNothingFound(runSimulation({ seed, scenario, minutes }), minutes);
  });
}
