// Slow: `npm test` leaves this file to CI.
/** An outage of the object store at some requests of each operation. `test/sim/every-outage.test.ts` tries every request. */
import { expect, test } from "bun:test";
import { OPERATIONS, runWithOutages } from "./outage-steps.ts";

test.each(Object.keys(OPERATIONS))("%s finishes after an outage", (name) => {
  expect(runWithOutages(name, 3, 37)).toBeGreaterThan(0);
});
