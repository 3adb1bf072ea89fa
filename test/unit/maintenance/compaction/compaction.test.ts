/** When a partition is due for log compaction. */
import { expect, test } from "bun:test";
import { findCompactable, getDirtyRatio, leaveToMerging } from "../../../../src/maintenance/compaction/compaction.ts";
import type { CommittedRange } from "../../../../src/storage/ports.ts";

const NOW_MS = 1_800_000_000_000;
const HOUR_MS = 3_600_000;
const RULES = {
  minLagMs: 0,
  maxLagMs: Number.MAX_SAFE_INTEGER,
  minDirtyRatio: 0.5,
  deleteRetentionMs: 0,
  segmentMs: HOUR_MS,
  segmentBytes: 2 ** 30,
};

/** Ranges of 10 offsets and 1,000 bytes, with their newest record so long before now. */
const rangesOf = (...agesMs: readonly number[]): CommittedRange[] =>
  agesMs.map((ageMs, index) => ({
    objectKey: `data/${index}`,
    baseOffset: index * 10,
    endOffset: index * 10 + 10,
    maxTimestampMs: NOW_MS - ageMs,
    sizeBytes: 1_000,
  }));

test("records dated in the future are compacted, unless min.compaction.lag.ms wants a least age", () => {
  const ranges = rangesOf(5, -HOUR_MS, 5);
  expect(findCompactable(ranges, 30, 0, NOW_MS)).toHaveLength(3);
  expect(findCompactable(ranges, 29, 0, NOW_MS)).toHaveLength(2);
  expect(findCompactable(ranges, 30, 1, NOW_MS)).toHaveLength(1);
});

test("a first record dated in the future does not put a partition off", () => {
  expect(getDirtyRatio(rangesOf(5), 0, RULES, NOW_MS)).toBeUndefined();
  expect(getDirtyRatio(rangesOf(-10 * HOUR_MS, HOUR_MS + 1), 0, RULES, NOW_MS)).toBe(1);
  expect(getDirtyRatio(rangesOf(HOUR_MS + 1, HOUR_MS + 1), 10, RULES, NOW_MS)).toBe(0.5);
  expect(getDirtyRatio(rangesOf(HOUR_MS + 1), 10, RULES, NOW_MS)).toBeUndefined();
});

test("new records are worth a run when they would fill a segment of Kafka", () => {
  const rules = { ...RULES, segmentBytes: 2_000 };
  expect(getDirtyRatio(rangesOf(5), 0, rules, NOW_MS)).toBeUndefined();
  expect(getDirtyRatio(rangesOf(5, 5), 0, rules, NOW_MS)).toBe(1);
  expect(getDirtyRatio(rangesOf(5, 5), 10, rules, NOW_MS)).toBeUndefined();
});

test("small ranges that are merged soon are merged first, unless they are few", () => {
  const [few, many] = [rangesOf(...Array(16).fill(0)), rangesOf(...Array(100).fill(0))];
  expect(leaveToMerging(few, 0, () => true)).toBe(few);
  expect(leaveToMerging(many, 0, () => false)).toBe(many);
  expect(leaveToMerging(many, 0, ({ objectKey }) => Number(objectKey.split("/")[1]) >= 40)).toHaveLength(40);
  // Compacted before: read with the rest, whatever they are.
  expect(leaveToMerging(many, 900, () => true)).toBe(many);
  const large = many.map((range) => ({ ...range, sizeBytes: 1 << 20 }));
  expect(leaveToMerging(large, 0, () => true)).toBe(large);
});
