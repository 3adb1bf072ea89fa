import { expect, test } from "bun:test";
import { formatSpread, summarize } from "../../bench/statistics.ts";

test("a median, and how far the values lay apart", () => {
  expect(summarize([])).toBeUndefined();
  expect(summarize([5, 1, 2])).toEqual({ median: 2, min: 1, max: 5, count: 3 });
  expect(summarize([4, 1, 2, 3])?.median).toBe(2.5);
  expect(formatSpread(summarize([1.234, 250, 0.01]))).toBe("1.23 (0.010 to 250)");
  expect(formatSpread(summarize([7]))).toBe("7.00");
});
