import { expect, test } from "bun:test";
import { CommitTracker } from "../../../src/backup/transactions/commit-tracker.ts";
import { A, B, makeFields } from "./commit-samples.ts";

const POINT_MS = 100_000;
const open = (newestMs: Record<string, number> = { a: 0, b: 0 }) =>
  new CommitTracker({
    pointMs: POINT_MS,
    sinceMs: 40_000,
    findNewestMs: ({ topic }) => newestMs[topic],
    getUploadedMs: () => 2 * POINT_MS,
  });

test("a commit is partial until each of its partitions has a marker with its time", () => {
  const tracker = open();
  tracker.noteState("x", makeFields(90_000), true);
  tracker.noteMarker(A, 7, 90_000, 5, true);
  tracker.noteMarker(B, 7, 89_999, 3, true);
  expect(tracker.listPartial()).toEqual([{ transactionalId: "x", producerId: 7, fromMs: 90_000, toMs: 90_000, partitions: ["b-0"] }]);
  tracker.noteMarker(B, 7, 90_000, 8, false);
  expect([tracker.listPartial(), [...tracker.listEnds().values()]]).toEqual([[], [6, 9]]);
});

test("a marker whose commit the coordinator has not uploaded is partial in unknown partitions", () => {
  const tracker = open();
  tracker.noteMarker(A, 7, 90_000, 5, true);
  expect(tracker.listPartial()).toMatchObject([{ transactionalId: null, toMs: 90_000, partitions: [] }]);
});

test("a commit that the image shows belongs to the point whatever its time, and a later one does not", () => {
  const tracker = open();
  tracker.noteMarker(A, 7, POINT_MS + 500, 5, true);
  tracker.noteMarker(A, 7, POINT_MS + 600, 9, false);
  expect([500, 600].map((afterMs) => tracker.belongs(7, POINT_MS + afterMs))).toEqual([true, false]);
  expect([...tracker.listEnds().values()]).toEqual([6]);
});

test("a commit before the point that is uploaded later belongs to it only while the limits are open", () => {
  const tracker = open();
  expect(tracker.hasRecentCommits).toBe(false);
  tracker.noteState("x", makeFields(90_000), false);
  tracker.closeLimits();
  tracker.noteState("x", makeFields(95_000), false);
  expect([tracker.hasRecentCommits, tracker.belongs(7, 90_000), tracker.belongs(7, 95_000)]).toEqual([true, true, false]);
  expect(tracker.listPartial()).toMatchObject([{ toMs: 90_000 }]);
});

test("a repeated record forgets no partition, and a repeated marker does not move the end", () => {
  const tracker = open();
  tracker.noteState("x", makeFields(90_000), true);
  tracker.noteState("x", makeFields(90_000, [A]), true);
  for (const offset of [5, 50]) tracker.noteMarker(A, 7, 90_000, offset, false);
  expect([tracker.listPartial()[0]?.partitions, [...tracker.listEnds().values()]]).toEqual([["b-0"], [6]]);
});

test("an old commit is partial only where the partition has nothing as new, and never in a deleted topic", () => {
  const listLacking = (newestMs: Record<string, number>) => {
    const tracker = open(newestMs);
    tracker.noteState("x", makeFields(10_000), true);
    return tracker.listPartial().flatMap(({ partitions }) => partitions);
  };
  expect([listLacking({ a: 10_000, b: 9_999 }), listLacking({ a: 10_000 })]).toEqual([["b-0"], []]);
});

test("a marker that was deleted is not missed if the point has a later one of its producer in that partition", () => {
  const tracker = open();
  for (const timeMs of [80_000, 90_000]) {
    tracker.noteState("x", makeFields(timeMs), true);
    tracker.noteMarker(A, 7, timeMs, timeMs, true);
  }
  // Neither is a commit of the point.
  tracker.noteState("x", makeFields(POINT_MS + 1), false);
  for (const timeMs of [85_000, POINT_MS + 1]) tracker.noteMarker(B, 7, timeMs, timeMs, false);
  expect(tracker.listPartial()).toMatchObject([{ fromMs: 80_000, toMs: 90_000, partitions: ["b-0"] }]);
  tracker.noteMarker(B, 7, 90_000, 90_000, false);
  expect(tracker.listPartial()).toEqual([]);
});
