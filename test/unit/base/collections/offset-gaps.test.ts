import { expect, test } from "bun:test";
import { measureRead } from "../../../../src/api/topics/record-counts.ts";
import { countBigRecords, countRecords, type Gap, stepBack, subtractGaps } from "../../../../src/base/collections/offset-gaps.ts";
import type { PartitionState } from "../../../../src/metadata/entities.ts";
import { RangeRun } from "../../../../src/metadata/range-run.ts";
import { findStoredGaps } from "../../../../src/metadata/topics/stored-gaps.ts";
import { findGaps } from "../../../../src/partition/offset-gap.ts";

const GAP = 2 ** 32;
/** 100 records, a gap, and 50 records. */
const END = GAP + 150;
const LAYOUTS: [string, Gap[]][] = [
  ["a gap whose place is known", [[100, GAP + 100]]],
  ["a gap that was merged with its neighbours", [[0, END]]],
  [
    "a gap that was uploaded in halves",
    [
      [90, GAP / 2 + 100],
      [GAP / 2 + 100, GAP + 110],
    ],
  ],
];

test.each(LAYOUTS)("records are counted from each side of %s", (_, gaps) => {
  for (const [from, records] of [
    [0, 150],
    [95, 55],
    [100, 50],
    [GAP + 100, 50],
    [END - 7, 7],
    [END, 0],
    [END + 1, 0],
  ] as const) {
    expect([from, countRecords(from, END, gaps)]).toEqual([from, records]);
    expect(countBigRecords(BigInt(from), BigInt(END), gaps)).toBe(BigInt(records));
    expect(subtractGaps(Math.max(0, END - from), from, gaps)).toBe(records);
  }
  expect([countRecords(0, 100, gaps), countRecords(0, GAP + 101, gaps)]).toEqual([100, 101]);
});

test.each(LAYOUTS)("a step back over %s reaches the records before it, and no more", (_, gaps) => {
  expect(stepBack(BigInt(END), 60n, gaps)).toBe(90n);
});

test("an offset within a gap counts only the records behind the gap", () => {
  expect(countRecords(1_000_000, END, [[100, GAP + 100]])).toBe(50);
});

test("stored ranges show a gap, and billions of records are not taken for one", () => {
  const object = { number: 0, key: "a", sizeBytes: 1, nodeId: 1, walId: "w" };
  const find = (sizeBytes: number) => {
    const ranges = RangeRun.EMPTY.append({ baseOffset: 0, endOffset: END, maxTimestampMs: 0, sizeBytes, object });
    return findStoredGaps({ ranges, logStartOffset: 0, committedEndOffset: END } as PartitionState)?.gaps;
  };
  expect([find(9_000), find(10 * END)]).toEqual([[[0, END]], undefined]);
});

test("a copy has the gaps of its source, which no leader epoch shows, before and after their upload", () => {
  const log = { logStartOffset: 0, highWatermark: END, leaderEpoch: 0, epochOf: () => 0, endOfEpoch: () => undefined };
  for (const view of [{ committedEndOffset: 100 }, { committedEndOffset: END, gaps: [[100, END] as const] }])
    expect(countRecords(0, END, findGaps(log, view))).toBe(150);
});

test("a fetch across a gap counts its records", () => {
  expect(measureRead({ sizeBytes: 9_000, firstOffset: 0, nextOffset: END }).records).toBe(150);
});
