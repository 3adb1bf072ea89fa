// Watches: test/sim/faults/hosts test/sim/checkers/verdicts.ts
/** The judges of the simulator's strikes excuse less than they judge. The seeds are fixed. Do not change one to get rid of a failure. */
import { expect, test } from "bun:test";
import { describeVerdicts, listMostlyExcused, sumVerdicts } from "../../sim/checkers/verdicts.ts";
import { expectNothingFound } from "../../sim/expect-nothing-found.ts";
import { runSimulation } from "../../sim/simulation.ts";

const TIMEOUT_MS = 900_000;
/** A judge that is never reached would have no excuses either. */
const LEAST_JUDGED = 3;

test.each([
  { scenario: "machines-half-working", seeds: [1, 2], minutes: 20, strikes: ["clients-shut-out", "writes-fail"] },
  { scenario: "express-lease", seeds: [1, 2], minutes: 20, strikes: ["long-outage", "most-puts-rejected"] },
])(
  "most strikes of $scenario are judged",
  ({ scenario, seeds, minutes, strikes }) => {
    const results = seeds.map((seed) => runSimulation({ seed, minutes, scenario }));
    const sums = sumVerdicts(results.flatMap(({ tallies }) => [...tallies]));
    console.log(describeVerdicts(sums).join("\n"));
    for (const result of results) expectNothingFound(result, minutes);
    expect({
      mostlyExcused: listMostlyExcused(sums, 1),
      judged: sums.filter(({ judged }) => judged >= LEAST_JUDGED).map(({ strike }) => strike),
    }).toEqual({ mostlyExcused: [], judged: [...strikes] });
  },
  TIMEOUT_MS,
);
