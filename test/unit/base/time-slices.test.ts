import { expect, test } from "bun:test";
import type { Clock } from "../../../src/base/clock.ts";
import { forEachAtOnce } from "../../../src/base/collections/lists.ts";
import { findSliceBytes, TimeSlices } from "../../../src/base/time-slices.ts";

import { ManualClock } from "../support/manual-clock.ts";

const STEP_MS = 1 / 8;

test("a turn is short on an idle event loop, grows with the others' time, and has a limit", async () => {
  let nowMs = 0;
  let othersMs = 0;
  const defer = (callback: () => void): void => {
    nowMs += othersMs;
    callback();
  };
  const slices = new TimeSlices({ monotonicMs: () => nowMs, defer } as Clock, "a test");
  const lengthsMs: number[] = [];
  for (othersMs of [0, 2, 50, 0]) {
    await slices.next();
    const beganMs = nowMs;
    while (!slices.isOver) nowMs += STEP_MS;
    lengthsMs.push(nowMs - beganMs);
  }
  expect(lengthsMs).toEqual([0.25, 1, 2, 0.25]);
});

test("the lanes of one work share a turn", async () => {
  let nowMs = 0;
  const defer = (callback: () => void): void => void setImmediate(callback);
  const slices = new TimeSlices({ monotonicMs: () => nowMs, defer } as Clock, "a test");
  const lanes = forEachAtOnce(Array(100).keys(), 8, async () => {
    while (slices.isOver) await slices.next();
    nowMs += STEP_MS;
  });
  const lengthsMs: number[] = [];
  for (let turn = 0; turn < 4; turn++) {
    const beganMs = nowMs;
    await new Promise(setImmediate);
    lengthsMs.push(nowMs - beganMs);
  }
  await lanes;
  expect(Math.max(...lengthsMs)).toBe(0.25);
});

test("a turn moves few bytes on a quiet event loop, and more on a busy one", () => {
  expect([0, 0.3, 1, 2, 60_000].map((othersMs) => findSliceBytes(othersMs) / 1024)).toEqual([256, 256, 512, 1024, 1024]);
});

test("works of one name take one turn in rotation, and a work of another name does not wait for them", async () => {
  const clock = new ManualClock();
  let ran: string[] = [];
  const work = async (name: string, id: string) => {
    for (const slices = new TimeSlices(clock, name); ;) {
      await slices.next();
      ran.push(id);
      while (!slices.isOver) clock.standStill(STEP_MS);
    }
  };
  for (const id of ["a", "b", "c"]) void work("a listing", id);
  void work("merging", "m");
  const seen = [];
  for (let turn = 0; turn < 4; turn++) {
    const beganMs = clock.monotonicMs();
    ran = [];
    await clock.endTurn();
    seen.push(`${ran.join("")} ${clock.monotonicMs() - beganMs}`);
  }
  expect(seen).toEqual(["am 0.5", "bm 0.5", "cm 0.5", "am 0.5"]);
});
