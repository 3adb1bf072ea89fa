import { expect, test } from "bun:test";
import { describeLagTrend, judgeLagTrend } from "../../../../../src/client/admin/groups/lag-trend.ts";

const NOW_MS = 1e12;

/** `lags` are samples that are 10 s apart, and the last is `ageMs` old. */
function judge(lags: readonly number[], present: number | null, ageMs = 10_000): string {
  const samples = lags.map((lag, at) => ({ atMs: NOW_MS - ageMs - (lags.length - 1 - at) * 10_000, lag: BigInt(lag) }));
  return describeLagTrend(judgeLagTrend(samples, present === null ? null : BigInt(present), NOW_MS));
}

test.each([
  [[10, 20, 30], 40, "growing, from 10 to 40 in 30 s"],
  [[10, 90, 60, 140, 110], 190, "growing, from 10 to 190 in 50 s"],
  [[900, 600, 300], 0, "shrinking, from 900 to 0 in 30 s"],
  [[10, 90, 20, 80, 30], 70, "steady"],
  [[7, 7, 7], 7, "steady"],
  [[7, 7, 7, 7, 7], 5_000, "unknown"],
  [[10, 20], 30, "unknown"],
  [[10, 20, 30], null, "unknown"],
])("samples of %j and then %p: %s", (lags, present, expected) => {
  expect(judge(lags, present)).toBe(expected);
});

test("old samples say nothing about the present", () => {
  expect(judge([10, 20, 30], 40, 600_000)).toBe("unknown");
});
