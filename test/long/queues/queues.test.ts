/** Short runs of `chaos/queues.ts` and `bench/delayed-delivery.ts`. */
import { expect } from "bun:test";
import { measureDelays } from "../../bench/delayed-delivery.ts";
import { runQueueFaults } from "../../chaos/queues.ts";
import { hasShareLoad, noShareLoad } from "../../support/share-load.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const withLoad = testIf(hasWeir && hasShareLoad, hasWeir ? noShareLoad : weirMissing);

withLoad("over a kill and two moves on three brokers, each record ends once and each repeated delivery has a cause", async () => {
  const { findings, ends, repeats } = await runQueueFaults({ faults: 3, seconds: 0.5, rate: 1000, seed: 1 }, console.log);
  expect(findings.slice(0, 5)).toEqual([]);
  expect(Object.keys(ends).sort()).toEqual(["aborted", "acknowledged", "delivery limit", "rejected"]);
  expect(repeats.release).toBeGreaterThan(0);
});

withLoad("franz-go receives each delayed record once, and none before its time", async () => {
  // More than the window of 2,000 offsets.
  const seen = await measureDelays({ records: 3000, seconds: 1, lead: 1, partitions: 1, members: 2, seed: 1 });
  expect(seen).toMatchObject({ records: 3000, early: 0, repeated: 0 });
});
