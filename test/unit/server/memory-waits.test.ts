import { expect, test } from "bun:test";
import { MemoryGate, watchMemoryWaits } from "../../../src/server/memory-gate.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

test("waits for request memory are reported only if they last for seconds, and short gaps do not end the report", async () => {
  const [gate, clock, logger] = [new MemoryGate(1_000), new ManualClock(), new RecordingLogger()];
  const waits = watchMemoryWaits(gate, clock, logger);
  const wait = async (forMs: number, gapMs: number) => {
    gate.budget.tryClaim(1_000);
    gate.budget.waitFor(1_000, () => gate.budget.release(1_000));
    waits.watch();
    await clock.advance(forMs);
    gate.budget.release(1_000);
    await clock.advance(gapMs);
    return { isLasting: waits.isLasting, events: logger.names() };
  };
  for (let round = 0; round < 3; round++) expect(await wait(3_500, 1_500)).toEqual({ isLasting: false, events: [] });
  expect(await wait(6_000, 2_000)).toEqual({ isLasting: true, events: ["server.memory-full"] });
  expect(await wait(2_000, 6_000)).toEqual({ isLasting: false, events: ["server.memory-full", "server.memory-sufficient"] });
});
