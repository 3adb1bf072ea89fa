/** Which planted bugs CI and nightly runs get. */
import { expect, test } from "bun:test";
import { MUTANTS } from "./all.ts";
import type { Mutant } from "./mutant.ts";
import { readNoticed } from "./noticed.ts";
import { DAYS_OF_WEEK, FIXED_BUGS, listForWeekday } from "./selection.ts";

/** A bug that has needed more seeds than this can take many minutes. */
const QUICK_SEEDS = 10;
const DUE = MUTANTS.filter(({ hiddenBy }) => hiddenBy === undefined);
const noticed = readNoticed();
const listWeek = (mutants: readonly Mutant[]) => Array.from({ length: DAYS_OF_WEEK }, (_, weekday) => listForWeekday(mutants, weekday));
const bug = (name: string): Mutant => ({ name, harm: "", file: "", find: "", replace: "" });
const namesOf = (mutants: readonly Mutant[]) => mutants.map(({ name }) => name).sort();

test("the nightly runs of one week plant each bug once", () => {
  expect(namesOf(listWeek(MUTANTS).flat())).toEqual(namesOf(DUE));
});

test("no night has twice its share", () => {
  expect(Math.max(...listWeek(MUTANTS).map((bugs) => bugs.length))).toBeLessThan((2 * DUE.length) / DAYS_OF_WEEK);
});

test("a new bug moves no other bug to another night", () => {
  const added = bug("a-new-bug");
  const week = listWeek([added, ...MUTANTS]).map((bugs) => bugs.filter((other) => other !== added));
  expect(week).toEqual(listWeek(MUTANTS));
});

test("each bug of .ci/run exists, and is noticed by a test or within a few seeds", () => {
  const quick = DUE.filter(({ name, tests }) => tests !== undefined || (noticed[name]?.seed ?? Number.POSITIVE_INFINITY) <= QUICK_SEEDS);
  expect({ slowOrUnknown: FIXED_BUGS.filter((name) => !namesOf(quick).includes(name)) }).toEqual({ slowOrUnknown: [] });
  expect(new Set(FIXED_BUGS).size).toBe(8);
});
