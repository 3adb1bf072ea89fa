import { expect, test } from "bun:test";
import { RecordPlan } from "../../../../src/bench/load/record-plan.ts";
import { partitionOfKey } from "../../../../src/protocol/partitioner.ts";
import { LOAD } from "../bench-load.ts";

function listPlanned(plan: RecordPlan): number[] {
  const plannedMs: number[] = [];
  for (; plan.getNextMs(0) < Number.POSITIVE_INFINITY; plan.take()) plannedMs.push(plan.getNextMs(0));
  return plannedMs;
}

test("producers take turns, and together have the rate", () => {
  const load = { ...LOAD, durationMs: 1_000, rate: 5, producers: 2 };
  expect([0, 1].map((producer) => listPlanned(new RecordPlan(load, producer)))).toEqual([
    [0, 400, 800],
    [200, 600],
  ]);
});

test("overdue records keep their planned time, and are counted if the run ends before them", () => {
  const plan = new RecordPlan(LOAD, 0);
  plan.take();
  expect(plan.getNextMs(30_000)).toBe(1);
  plan.endEarly(100);
  expect(plan.countUntaken(30_000)).toBe(99);
  expect({ taken: listPlanned(plan).length, left: plan.countUntaken(30_000) }).toEqual({ taken: 99, left: 0 });
});

test("keys repeat, and go where Java's producer puts them", () => {
  const plan = new RecordPlan({ ...LOAD, keys: 3 }, 0);
  const keys = [0, 1, 2, 3].map(() => plan.take()!);
  expect(keys.map(({ bytes }) => Buffer.from(bytes).toString())).toEqual(["key-0", "key-1", "key-2", "key-0"]);
  expect(keys.map(({ partition }) => partition)).toEqual(keys.map(({ bytes }) => partitionOfKey(bytes, LOAD.partitions)));
});
