import { expect, test } from "bun:test";
import { CompactionNotes } from "../../../../src/maintenance/compaction/compaction-notes.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const DEFAULTS = {
  minLagMs: 0,
  maxLagMs: Number.MAX_SAFE_INTEGER,
  minDirtyRatio: 0.5,
  deleteRetentionMs: DAY_MS,
  segmentBytes: 2 ** 30,
  segmentMs: 7 * DAY_MS,
};

test("a new owner scans for tombstones once, and removes them when no ordinary run has", () => {
  const notes = new CompactionNotes();
  notes.check(10, false, 0);
  expect([HOUR_MS - 1, HOUR_MS].map((nowMs) => notes.findTombstoneWork(DEFAULTS, nowMs))).toEqual([undefined, "scan"]);
  notes.noteHorizon(10, DAY_MS);
  notes.check(10, false, DAY_MS);
  expect([6, 7].map((hours) => notes.findTombstoneWork(DEFAULTS, DAY_MS + hours * HOUR_MS))).toEqual([undefined, "expire"]);
  expect(notes.findTombstoneWork({ ...DEFAULTS, maxLagMs: 1_000 }, DAY_MS + 1_001)).toBe("expire");
  notes.noteHorizon(10, Number.POSITIVE_INFINITY);
  expect(notes.findTombstoneWork(DEFAULTS, 365 * DAY_MS)).toBeUndefined();
  // Another owner has compacted it meanwhile.
  notes.check(20, false, 365 * DAY_MS);
  expect(notes.findTombstoneWork(DEFAULTS, 366 * DAY_MS)).toBe("scan");
});

test("a partition that keeps failing is tried less often, and never given up", () => {
  const notes = new CompactionNotes();
  const triedAt: number[] = [];
  for (let interval = 1; interval < 250; interval++) {
    if (notes.isPaused(interval)) continue;
    triedAt.push(interval);
    notes.noteFailure(interval, 1);
  }
  expect(triedAt).toEqual([1, 2, 3, 6, 13, 28, 59, 122, 185, 248]);
});

test("offsets are aged only when they have been seen for the least age that holds now", () => {
  const notes = new CompactionNotes();
  const agedAt = (endOffset: number, minLagMs: number, nowMs: number): number => {
    notes.age(endOffset, minLagMs, nowMs);
    return notes.agedEnd;
  };
  expect([agedAt(10, 100, 0), agedAt(20, 100, 99), agedAt(30, 100, 100), agedAt(40, 100, 199)]).toEqual([0, 0, 10, 10]);
  expect([agedAt(40, 1_000, 200), agedAt(40, 1_000, 1_100)]).toEqual([0, 30]);
});
