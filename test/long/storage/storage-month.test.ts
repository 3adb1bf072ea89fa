/** The first day and a half of the simulated month of `test/bench/storage-cost/month.ts`. */
import { expect, test } from "bun:test";
import { findOverhead, type MonthSample, simulateMonth } from "../../bench/storage-cost/month.ts";

test("beside a busy topic with short retention, 100 quiet topics keep neither its bytes nor a range an hour", async () => {
  const samples: MonthSample[] = [];
  await simulateMonth({ hours: 36, uploadsPerHour: 12, onSample: (sample) => samples.push(sample) });
  expect(samples.length).toBeGreaterThan(50);
  expect(Math.max(...samples.map(findOverhead))).toBeLessThanOrEqual(1.3);
  expect(samples.at(-1)!.rangeCount).toBeLessThan(30);
}, 300_000);
