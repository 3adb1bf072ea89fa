/** Dollars from requests, bytes and prices: every broker has its own time and prices. */
import { expect, test } from "bun:test";
import { sumCosts } from "../../../../src/client/admin/costs.ts";
import type { CostReportFields } from "../../../../src/protocol/cost-report.ts";

const DAY_MS = 86_400_000;
const REPORT: CostReportFields = {
  elapsedMs: DAY_MS,
  service: "S3",
  requests: { writes: 20_000, reads: 100_000, deletions: 7 },
  sentBytes: 5e9,
  objectShare: 0.5,
  prices: { writes: 0.005, reads: 0.0004, storage: 0.02 },
  topics: [
    { name: "small", producedBytes: 1e9, storedBytes: 0, objectBytes: 0, tableBytes: 0, unknownTables: 0 },
    { name: "large", producedBytes: 3e9, storedBytes: 200e9, objectBytes: 100e9, tableBytes: 0, unknownTables: 0 },
  ],
};

test("costs are given for a GB, for a month and by topic", () => {
  const costs = sumCosts([REPORT]);
  // 20 x $0.005 + 100 x $0.0004 = $0.14 a day for 4 GB.
  expect(costs.requestDollarsPerGigabyte).toBeCloseTo(0.035);
  expect(costs.dollarsPerMonth.requests).toBeCloseTo(4.2);
  expect(costs.dollarsPerMonth.storage).toBeCloseTo(2);
  expect(costs.topics.map(({ name }) => name)).toEqual(["large", "small"]);
  expect(costs.topics.map(({ dollarsPerMonth }) => Math.round(dollarsPerMonth * 100))).toEqual([515, 105]);
});

test("brokers that started at different times are added at their own rates", () => {
  const half = { ...REPORT, elapsedMs: DAY_MS / 2 };
  const costs = sumCosts([REPORT, half]);
  expect(costs.dollarsPerMonth.requests).toBeCloseTo(4.2 + 8.4);
  expect(costs.requestDollarsPerGigabyte).toBeCloseTo(0.035);
  expect(costs.topics).toHaveLength(2);
});

test("a cluster without records has no price for a GB", () => {
  expect(sumCosts([{ ...REPORT, topics: [] }]).requestDollarsPerGigabyte).toBeNull();
});
