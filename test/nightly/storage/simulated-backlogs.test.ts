// Watches: src/storage/upload src/storage/wal test/sim/backlogs test/sim/overload
/** One seed with backlogs on hosts, and one of the overload simulation. The soaks `backlogs` and `overload` run more. */
import { expect, test } from "bun:test";
import { BacklogTally } from "../../sim/backlogs/backlog-tallies.ts";
import { expectNothingFound } from "../../sim/expect-nothing-found.ts";
import { runOverloadSimulation } from "../../sim/overload/overload-simulation.ts";
import { runSimulation } from "../../sim/simulation.ts";

test("a seed with backlogs on hosts reaches all the code for backlogs, and ends without a finding", () => {
  const result = runSimulation({ seed: 1, minutes: 1.5, scenario: "backlogs-hosts" });
  expectNothingFound(result, 1.5);
  expect({ unreached: Object.values(BacklogTally).filter((name) => !result.tallies.has(name)) }).toEqual({ unreached: [] });
});

test("a broker that gets more batches than its volume has IOPS catches up after an outage", () => {
  const { findings, strikes } = runOverloadSimulation({ seed: 3, minutes: 0.3 });
  expect({ findings, outages: strikes.get("overload.backlog") }).toEqual({ findings: [], outages: 1 });
});
