/** A broker that stops waits for the streams whose records need reports. */
import { expect, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import { StopGate } from "../../../../src/console/access/stop-gate.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("the gate closes at once, and finishes when its last hold ends", async () => {
  const gate = new StopGate(new ManualClock(), new AbortController().signal);
  const [first, second] = [gate.hold(), gate.hold()];
  const finished = gate.close(1000);
  first();
  expect(gate.closed.aborted).toBe(true);
  expect(await Promise.race([finished, setImmediate("waiting")])).toBe("waiting");
  second();
  await finished;
});
