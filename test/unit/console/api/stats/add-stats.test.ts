import { expect, test } from "bun:test";
import { TimeSlices } from "../../../../../src/base/time-slices.ts";
import { addTopics, estimateLatency } from "../../../../../src/console/api/stats/add-stats.ts";
import type { StatsReport } from "../../../../../src/protocol/stats-report.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

const report = (more: Partial<StatsReport>): StatsReport => ({ rates: [], tailBytes: 0, topics: [], ...more });

test("uploaded bytes count once, and the tails and rates of all brokers are added", async () => {
  const share = (tailBytes: number) => report({ topics: [{ name: "a", rates: [1, 2, 3, 4], uploadedBytes: 1000, tailBytes }] });
  const stats = { producedBytes: 2, producedRecords: 4, fetchedBytes: 6, fetchedRecords: 8, storedBytes: 1030 };
  expect(await addTopics(new TimeSlices(new ManualClock(), "test"), [share(10), share(20)])).toEqual(new Map([["a", stats]]));
});

test("quantiles are interpolated in their bucket, and end at the last bound", () => {
  expect(estimateLatency([2, 10], [0, 100, 0])).toEqual({ p50Ms: 6, p99Ms: 9.92 });
  expect(estimateLatency([2, 10], [50, 0, 50])).toEqual({ p50Ms: 2, p99Ms: 10 });
  expect(estimateLatency([2, 10], [0, 0, 0])).toBeNull();
});
