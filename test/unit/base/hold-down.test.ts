import { expect, test } from "bun:test";
import { HoldDown } from "../../../src/base/hold-down.ts";

const RULE = { firstHoldMs: 5, relapse: { withinMs: 1_000, firstPauseMs: 60, maxPauseMs: 200 } };

/** Runs a penalty that ends at once, and returns its hold. */
function penalize(holdDown: HoldDown, nowMs: number, withinMs?: number): number {
  holdDown.expire(nowMs, withinMs);
  holdDown.begin();
  holdDown.end(nowMs);
  return holdDown.holdMs;
}

test("each relapse doubles the hold, up to the limit", () => {
  const holdDown = new HoldDown(RULE);
  expect([0, 999, 1_998, 2_000, 2_001].map((nowMs) => penalize(holdDown, nowMs))).toEqual([5, 60, 120, 200, 200]);
  expect(holdDown).toMatchObject({ count: 5, isRelapse: true });
});

test("a penalty after a whole quiet period is no relapse", () => {
  const holdDown = new HoldDown(RULE);
  expect([0, 1, 1_001].map((nowMs) => penalize(holdDown, nowMs))).toEqual([5, 60, 5]);
  expect(holdDown).toMatchObject({ count: 1, isRelapse: false });
});

test("the quiet period counts from the end of a penalty", () => {
  const holdDown = new HoldDown(RULE);
  holdDown.begin();
  holdDown.end(5_000);
  expect(penalize(holdDown, 5_999)).toBe(60);
});

test("the caller can shorten the quiet period for one penalty", () => {
  const holdDown = new HoldDown(RULE);
  expect([penalize(holdDown, 0), penalize(holdDown, 100, 100), penalize(holdDown, 200)]).toEqual([5, 5, 60]);
});

test("the count of an earlier process goes on, and expires like the own one", () => {
  expect(penalize(new HoldDown(RULE, 2, 500), 1_499)).toBe(120);
  expect(penalize(new HoldDown(RULE, 2, 500), 1_500)).toBe(5);
});
