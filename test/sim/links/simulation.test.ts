// Slow: `npm test` leaves this file to CI.
/** One round of each fixed seed. */
import { expect, test } from "bun:test";
import { runLinkSimulation } from "./link-simulation.ts";

test.each([1, 2, 3])("seed %d switches to the other region and resyncs, and nothing is found", (seed) => {
  const { findings, tallies } = runLinkSimulation({ seed, minutes: 0.3 });
  expect(findings).toEqual([]);
  expect(tallies.get("resync")).toBe(1);
});
