import { expect, test } from "bun:test";
import { combineSteps, TREND_STEP_MS, TREND_STEPS, Trend } from "../../../../src/base/rates/trend.ts";

const at = (step: number): number => step * TREND_STEP_MS + 1;

test("a count stays in its step, and is forgotten after an hour", () => {
  const trend = new Trend();
  expect(trend.list(at(5))).toEqual([]);
  for (const step of [7, 7, 9]) trend.add(at(step), 2);
  expect(trend.list(at(10))).toEqual([4, 0, 2, 0]);
  expect(trend.list(at(7 + TREND_STEPS))).toEqual([2, ...new Array(TREND_STEPS - 2).fill(0)]);
  expect(trend.list(at(1_000))).toEqual([]);
});

test("a level lasts through steps without a change, and a step keeps its highest", () => {
  const trend = new Trend();
  trend.set(at(1), 3);
  trend.set(at(3), 8);
  trend.set(at(3), 1);
  expect(trend.list(at(4))).toEqual([3, 3, 8, 1]);
  expect(trend.list(at(1_000))).toEqual(new Array(TREND_STEPS).fill(1));
});

test("the lists of several brokers add up from their ends", () => {
  expect(combineSteps([[1, 2, 3], [10], []], 4)).toEqual([0, 1, 2, 13]);
});
