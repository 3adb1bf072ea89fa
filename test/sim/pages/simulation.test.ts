// Slow: `npm test` leaves this file to CI.
/** Fixed seeds of the scenarios with tiny pages. `scripts/soak.ts --pages` runs fresh ones. */
import { expect, test } from "bun:test";
import { PageTally } from "../checkers/page-tallies.ts";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";

const TIMEOUT_MS = 300_000;
const { WRITTEN, DEEP, SHARED, FORKED, OPENED, COLLECTED, REPLACED, REPLACED_OPENED, READ, LOOKED_UP, UNDELETED } = PageTally;

/** Any change of the product changes what a seed does. So each expects only states that nearly every seed reaches. */
const RUNS = [
  {
    scenario: "pages-crashes",
    seed: 2,
    minutes: 2,
    reached: [WRITTEN, DEEP, SHARED, FORKED, OPENED, COLLECTED, REPLACED, REPLACED_OPENED, READ, LOOKED_UP, UNDELETED],
  },
  { scenario: "pages-upgrade", seed: 1, minutes: 1.5, reached: [WRITTEN, READ] },
];

test.each(RUNS)(
  "in $scenario no live object is deleted, and no dead one stays",
  ({ scenario, seed, minutes, reached }) => {
    const result = runSimulation({ seed, minutes, scenario });
    expectNothingFound(result, minutes);
    expect(reached.filter((name) => !result.tallies.has(name))).toEqual([]);
  },
  TIMEOUT_MS,
);
