import { expect, test } from "bun:test";
import { CommitLedger } from "../../../src/backup/transactions/commit-ledger.ts";
import { A, B, makeFields } from "./commit-samples.ts";

const POINT_MS = 100_000;
const open = (newestMs: Record<string, number> = { a: 0, b: 0 }) =>
  new CommitLedger({ pointMs: POINT_MS, sinceMs: 40_000, findNewestMs: ({ topic }) => newestMs[topic], getUploadedMs: () => 2 * POINT_MS });

test("a commit is partial until each of its partitions has a marker with its time", () => {
  const ledger = open();
  ledger.noteState("x", makeFields(90_000), true);
  ledger.noteMarker(A, 7, 90_000, 5, true);
  ledger.noteMarker(B, 7, 89_999, 3, true);
  expect(ledger.listPartial()).toEqual([{ transactionalId: "x", producerId: 7, fromMs: 90_000, toMs: 90_000, partitions: ["b-0"] }]);
  ledger.noteMarker(B, 7, 90_000, 8, false);
  expect([ledger.listPartial(), [...ledger.listEnds().values()]]).toEqual([[], [6, 9]]);
});

test("a marker whose commit the coordinator has not uploaded is partial in unknown partitions", () => {
  const ledger = open();
  ledger.noteMarker(A, 7, 90_000, 5, true);
  expect(ledger.listPartial()).toMatchObject([{ transactionalId: null, toMs: 90_000, partitions: [] }]);
});

test("a commit that the image shows belongs to the point whatever its time, and a later one does not", () => {
  const ledger = open();
  ledger.noteMarker(A, 7, POINT_MS + 500, 5, true);
  ledger.noteMarker(A, 7, POINT_MS + 600, 9, false);
  expect([500, 600].map((afterMs) => ledger.belongs(7, POINT_MS + afterMs))).toEqual([true, false]);
  expect([...ledger.listEnds().values()]).toEqual([6]);
});

test("a commit before the point that is uploaded later belongs to it only while the limits are open", () => {
  const ledger = open();
  expect(ledger.hasRecentCommits).toBe(false);
  ledger.noteState("x", makeFields(90_000), false);
  ledger.closeLimits();
  ledger.noteState("x", makeFields(95_000), false);
  expect([ledger.hasRecentCommits, ledger.belongs(7, 90_000), ledger.belongs(7, 95_000)]).toEqual([true, true, false]);
  expect(ledger.listPartial()).toMatchObject([{ toMs: 90_000 }]);
});

test("a repeated record forgets no partition, and a repeated marker does not move the end", () => {
  const ledger = open();
  ledger.noteState("x", makeFields(90_000), true);
  ledger.noteState("x", makeFields(90_000, [A]), true);
  for (const offset of [5, 50]) ledger.noteMarker(A, 7, 90_000, offset, false);
  expect([ledger.listPartial()[0]?.partitions, [...ledger.listEnds().values()]]).toEqual([["b-0"], [6]]);
});

test("an old commit is partial only where the partition has nothing as new, and never in a deleted topic", () => {
  const listLacking = (newestMs: Record<string, number>) => {
    const ledger = open(newestMs);
    ledger.noteState("x", makeFields(10_000), true);
    return ledger.listPartial().flatMap(({ partitions }) => partitions);
  };
  expect([listLacking({ a: 10_000, b: 9_999 }), listLacking({ a: 10_000 })]).toEqual([["b-0"], []]);
});

test("a marker that was deleted is not missed if the point has a later one of its producer in that partition", () => {
  const ledger = open();
  for (const timeMs of [80_000, 90_000]) {
    ledger.noteState("x", makeFields(timeMs), true);
    ledger.noteMarker(A, 7, timeMs, timeMs, true);
  }
  // Neither is a commit of the point.
  ledger.noteState("x", makeFields(POINT_MS + 1), false);
  for (const timeMs of [85_000, POINT_MS + 1]) ledger.noteMarker(B, 7, timeMs, timeMs, false);
  expect(ledger.listPartial()).toMatchObject([{ fromMs: 80_000, toMs: 90_000, partitions: ["b-0"] }]);
  ledger.noteMarker(B, 7, 90_000, 90_000, false);
  expect(ledger.listPartial()).toEqual([]);
});
