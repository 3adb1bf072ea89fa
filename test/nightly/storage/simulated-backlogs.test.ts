// Watches: src/storage/upload src/storage/wal test/sim/backlogs test/sim/overload
/** Seeds with backlogs on hosts, and one of the overload simulation. The soaks `backlogs` and `overload` run more. */
import { expect, test } from "bun:test";
import { BacklogTally } from "../../sim/backlogs/backlog-tallies.ts";
import { expectNothingFound } from "../../sim/expect-nothing-found.ts";
import { runOverloadSimulation } from "../../sim/overload/overload-simulation.ts";
import { runSimulation } from "../../sim/simulation.ts";

test("the first seeds with backlogs on hosts reach all the code for backlogs, and end without a finding", () => {
  let unreached = Object.values(BacklogTally);
  // A new timer or request changes the course of a seed, so one alone may miss a rare case.
  for (let seed = 1; seed <= 6 && unreached.length > 0; seed++) {
    const result = runSimulation({ seed, minutes: 1.5, scenario: "backlogs-hosts" });
    expectNothingFound(result, 1.5);
    unreached = unreached.filter((name) => !result.tallies.has(name));
  }
  expect({ unreached }).toEqual({ unreached: [] });
});

test("a broker that gets more batches than its volume has IOPS catches up after an outage", () => {
  const { findings, strikes } = runOverloadSimulation({ seed: 3, minutes: 0.3 });
  expect({ findings, outages: strikes.get("overload.backlog") }).toEqual({ findings: [], outages: 1 });
});
