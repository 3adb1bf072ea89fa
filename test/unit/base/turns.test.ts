import { expect, test } from "bun:test";
import type { Clock } from "../../../src/base/clock.ts";
import { forEachAtOnce } from "../../../src/base/collections/lists.ts";
import { findTurnBytes, Turns } from "../../../src/base/turns.ts";
import { ManualClock } from "../support/manual-clock.ts";

const STEP_MS = 1 / 8;

test("a turn is short on an idle event loop, grows with the others' time, and has a limit", async () => {
  let nowMs = 0;
  let othersMs = 0;
  const defer = (callback: () => void): void => {
    nowMs += othersMs;
    callback();
  };
  const turns = new Turns({ monotonicMs: () => nowMs, defer } as Clock, "a test");
  const lengthsMs: number[] = [];
  for (othersMs of [0, 2, 50, 0]) {
    await turns.next();
    const beganMs = nowMs;
    while (!turns.isOver) nowMs += STEP_MS;
    lengthsMs.push(nowMs - beganMs);
  }
  expect(lengthsMs).toEqual([0.25, 1, 2, 0.25]);
});

test("the lanes of one work share a turn", async () => {
  const clock = new ManualClock();
  const turns = new Turns(clock, "a test");
  let steps = 0;
  const lanes = forEachAtOnce(Array(20).keys(), 8, async () => {
    while (turns.isOver) await turns.next();
    clock.standStill(STEP_MS);
    steps += 1;
  });
  const stepsByTurn: number[] = [];
  for (let turn = 0; turn < 10; turn++) {
    stepsByTurn.push(steps);
    steps = 0;
    await clock.endTurn();
  }
  await lanes;
  expect(stepsByTurn).toEqual(Array(10).fill(2));
});

test("a turn moves few bytes on a quiet event loop, and more on a busy one", () => {
  expect([0, 0.3, 1, 2, 60_000].map((othersMs) => findTurnBytes(othersMs) / 1024)).toEqual([256, 256, 512, 1024, 1024]);
});
