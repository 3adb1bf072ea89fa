import { expect, spyOn, test } from "bun:test";
import { EvacuatorProcesses } from "../../../src/machine/evacuator-process.ts";

test("a standby that cannot be started is tried again after a second, and later only after further failures", () => {
  let nowMs = 0;
  const attemptsMs: number[] = [];
  using _spawn = spyOn(Bun, "spawn").mockImplementation(() => {
    attemptsMs.push(nowMs);
    throw new Error("EAGAIN");
  });
  const evacuators = new EvacuatorProcesses(() => ({}), { monotonicMs: () => nowMs });
  const askUntil = (endMs: number): void => {
    for (; nowMs < endMs; nowMs += 500) evacuators.standBy(1);
  };
  askUntil(100_000);
  expect(attemptsMs).toEqual([0, 1_000, 3_000, 7_000, 15_000, 31_000, 61_000, 91_000]);

  attemptsMs.length = 0;
  nowMs = 1_000_000;
  askUntil(1_002_000);
  expect(attemptsMs).toEqual([1_000_000, 1_001_000]);
});
