// Slow: `npm test` leaves this file to CI.
/** An outage of the object store at every request of each operation. `test/sim/outage-steps.test.ts` has a sample of them. */
import { expect, test } from "bun:test";
import { OPERATIONS, runWithOutages } from "./outage-steps.ts";

test.each(Object.keys(OPERATIONS))(
  "%s finishes after an outage at any request",
  (name) => {
    const count = runWithOutages(name, 1, 1);
    console.log(`${name}: ${count} outages`);
    expect(count).toBeGreaterThan(3);
  },
  600_000,
);
