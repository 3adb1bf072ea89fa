import { expect, test } from "bun:test";
import { LagTrends, SAMPLE_GAP_MS, TREND_MS, TRENDS_MAX } from "../../../src/console/api/groups/lag-trends.ts";

const lags = (samples: readonly { lag: string }[]) => samples.map(({ lag }) => lag);

test("a trend is shown only for the same partitions, and not after its group is deleted", () => {
  const trends = new LagTrends();
  trends.sample("g", ["open 0", "secret 0"], 0, 100n);
  expect(lags(trends.sample("g", ["open 0"], SAMPLE_GAP_MS, 1n))).toEqual(["1"]);
  expect(lags(trends.sample("g", ["open 0", "secret 0"], SAMPLE_GAP_MS, 2n ** 63n - 1n))).toEqual(["100", "9223372036854775807"]);
  trends.forget("g");
  expect(trends.sample("g", ["open 0"], SAMPLE_GAP_MS, null)).toEqual([]);
});

test("many visitors add no more samples, and an hour is kept", () => {
  const trends = new LagTrends();
  for (let atMs = 0; atMs < 2 * TREND_MS; atMs += SAMPLE_GAP_MS / 2) trends.sample("g", [], atMs, 1n);
  expect(trends.sample("g", [], 2 * TREND_MS, 1n)).toHaveLength(TREND_MS / SAMPLE_GAP_MS);
});

test("the trend that was not looked at for the longest time makes room", () => {
  const trends = new LagTrends();
  for (let group = 0; group < TRENDS_MAX; group++) trends.sample(`g${group}`, [], 0, 1n);
  trends.sample("g0", [], 0, 1n);
  trends.sample("new", [], 0, 1n);
  expect([trends.sample("g0", [], 0, null).length, trends.sample("g1", [], 0, null).length]).toEqual([1, 0]);
});
