// Slow: `npm test` leaves this file to CI.
/** Fixed seeds of the scenarios with relays. `scripts/soak.ts --zones` runs fresh ones. */
import { expect, test } from "bun:test";
import { expectNothingFound } from "../expect-nothing-found.ts";
import { runSimulation } from "../simulation.ts";
import { FAILED_IN_PIPELINE } from "../workloads/zones/zone-producer.ts";

const TIMEOUT_MS = 300_000;

test(
  "two runs of one seed with relays are the same, and find nothing",
  () => {
    const run = () => runSimulation({ seed: 1, minutes: 0.3, scenario: "zones-storm" });
    const first = run();
    expectNothingFound(first, 0.3);
    expect(Object.keys(first.load.relayedBytes).join()).toMatch(/^(?=.*Produce (parcel|lane))(?=.*Fetch (parcel|lane))/);
    expect(run().traceHash).toBe(first.traceHash);
  },
  TIMEOUT_MS,
);

test(
  "brokers change between parcels and lanes while their streams are damaged and cut, and nothing is found",
  () => {
    const result = runSimulation({ seed: 1, minutes: 0.7, scenario: "zones-ways" });
    expectNothingFound(result, 0.7);
    expect(Object.keys(result.load.relayedBytes)).toContainValues(["Produce parcel", "Produce lane", "Fetch parcel", "Fetch lane"]);
  },
  TIMEOUT_MS,
);

test(
  "batches of librdkafka's producers fail while later ones are in flight, and no gap is reported",
  () => {
    const result = runSimulation({ seed: 1, minutes: 0.5, scenario: "zones-pipelines-calm" });
    expectNothingFound(result, 0.5);
    expect(result.tallies.get(FAILED_IN_PIPELINE)).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);

test(
  "a compacted table is read from segments at relays, and nothing is found",
  () => {
    const result = runSimulation({ seed: 1, minutes: 0.4, scenario: "zones-compaction" });
    expectNothingFound(result, 0.4);
    expect(result.load.relayedBytes["Fetch segment"]).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);
