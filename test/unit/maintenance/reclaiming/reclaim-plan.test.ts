/** Which objects are rewritten for their dead bytes. */
import { expect, test } from "bun:test";
import type { SurveyedObject } from "../../../../src/maintenance/reclaiming/object-survey.ts";
import { planReclaim } from "../../../../src/maintenance/reclaiming/reclaim-plan.ts";

const HOUR_MS = 3_600_000;
const RULES = { waitMs: 10 * HOUR_MS, nowMs: 100 * HOUR_MS, soonMs: 5_000 };

function object(key: string, liveBytes: number, rest: Partial<SurveyedObject> = {}): SurveyedObject {
  const flags = { isPinned: false, isMovable: true, isCounted: true };
  return { key, sizeBytes: 100, liveBytes, copyBytes: liveBytes, deletion: undefined, expiryMs: 1e15, ...flags, ...rest };
}

function plan(...objects: SurveyedObject[]) {
  const { overdue, wasteful } = planReclaim(objects, RULES);
  return { overdue: overdue.map(({ key }) => key), wasteful: wasteful.map(({ key }) => key) };
}

const LARGE = object("large", 10_000, { sizeBytes: 10_000 });

test("an object that is half dead is rewritten, however little that is of the bucket", () => {
  expect(plan(LARGE, object("a", 51), object("b", 50), object("c", 1)).wasteful).toEqual(["c", "b"]);
});

test("other objects are rewritten, the deadest first, while dead bytes exceed a fifth of the live ones", () => {
  expect(plan(object("a", 90), object("b", 60), object("c", 70), object("d", 75)).wasteful).toEqual(["b", "c"]);
});

test("no copy is made that frees nothing: of forks, before retention, or while a restore needs the object", () => {
  const objects = [
    object("forks", 40, { copyBytes: 120 }),
    object("soon", 1, { expiryMs: 5_000 }),
    object("pinned", 1, { isPinned: true }),
  ];
  expect(plan(...objects, object("damaged", 1, { isMovable: false })).wasteful).toEqual([]);
});

test("deleted records wait their time, or an hour when their age is not known", () => {
  const deleted = (key: string, hours: number, isKnown: boolean) =>
    object(key, 99, { deletion: { sinceMs: RULES.nowMs - hours * HOUR_MS, isKnown }, isPinned: true });
  const objects = [deleted("young", 9, true), deleted("old", 10, true), deleted("found", 0, false), deleted("found before", 1, false)];
  expect(plan(LARGE, ...objects).overdue).toEqual(["old", "found before"]);
});
