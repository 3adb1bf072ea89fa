// Slow: `npm test` leaves this file to CI.
/** A fixed seed with backups. `scripts/soak.ts backups` runs fresh ones. */
import { expect, test } from "bun:test";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";
import { BackupTally } from "./backup-tallies.ts";

const TIMEOUT_MS = 300_000;
const MINUTES = 1;

test(
  "each point is complete, and a restored cluster has what the original had",
  () => {
    const result = runSimulation({ seed: 1, minutes: MINUTES, scenario: "backups" });
    expectNothingFound(result, MINUTES);
    expect([BackupTally.POINT, BackupTally.PRUNED, BackupTally.RESTORED].filter((name) => !result.tallies.has(name))).toEqual([]);
  },
  TIMEOUT_MS,
);
