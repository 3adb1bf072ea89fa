import { expect, test } from "bun:test";
import { addHistories, addTopics, estimateLatency } from "../../../../../src/console/api/figures/add-figures.ts";
import type { FigureReport } from "../../../../../src/protocol/figure-report.ts";

const report = (more: Partial<FigureReport>): FigureReport => ({ rates: [], tailBytes: 0, topics: [], ...more });

test("uploaded bytes count once, and the tails and rates of all brokers are added", () => {
  const share = (tailBytes: number) => report({ topics: [{ name: "a", rates: [1, 2, 3, 4], uploadedBytes: 1000, tailBytes }] });
  const figures = { producedBytes: 2, producedRecords: 4, fetchedBytes: 6, fetchedRecords: 8, storedBytes: 1030 };
  expect(addTopics([share(10), share(20)])).toEqual(new Map([["a", figures]]));
});

test("quantiles are interpolated in their bucket, and end at the last bound", () => {
  expect(estimateLatency([2, 10], [0, 100, 0])).toEqual({ p50Ms: 6, p99Ms: 9.92 });
  expect(estimateLatency([2, 10], [50, 0, 50])).toEqual({ p50Ms: 2, p99Ms: 10 });
  expect(estimateLatency([2, 10], [0, 0, 0])).toBeNull();
});

test("a history is unknown before the first broker's, and zero in a step without traffic", () => {
  const shares = [997, 999].map((firstStep) => report({ history: { firstStep, rows: [[999, 100, 10, 0, 0]] } }));
  const { timesMs, producedBytes } = addHistories(shares, 10_005_000);
  expect([timesMs.length, timesMs.at(-1), producedBytes.slice(-4)]).toEqual([360, 10_000_000, [null, 0, 0, 20]]);
});
