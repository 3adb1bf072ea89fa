/** Which planted bugs CI and nightly runs get. */
import { expect, test } from "bun:test";
import { MUTANTS } from "./all.ts";
import type { Mutant } from "./mutant.ts";
import { readNoticed } from "./noticed.ts";
import { DAYS_OF_WEEK, listForCommit, listForWeekday } from "./selection.ts";

const DUE = MUTANTS.filter(({ hiddenBy }) => hiddenBy === undefined);
const noticed = readNoticed();
const listWeek = (mutants: readonly Mutant[]) => Array.from({ length: DAYS_OF_WEEK }, (_, weekday) => listForWeekday(mutants, weekday));
const bug = (name: string, more: Partial<Mutant> = {}): Mutant => ({ name, harm: "", file: "", find: "", replace: "", ...more });
const shownBy = (seed: number) => ({ seed, edit: "", scenario: "calm", anomaly: "lost-write" });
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

test("a commit always has the same bugs, and the next commit has others", () => {
  const first = namesOf(listForCommit(MUTANTS, noticed, "6f9a63ef", 8));
  expect(first).toHaveLength(8);
  expect(namesOf(listForCommit(MUTANTS, noticed, "6f9a63ef", 8))).toEqual(first);
  const next = namesOf(listForCommit(MUTANTS, noticed, "6f9a63f0", 8));
  expect(next.filter((name) => first.includes(name)).length).toBeLessThan(4);
});

test("commits reach each quick bug, and never one that takes many seeds or has no seed", () => {
  const bugs = [bug("unit", { tests: ["a.test.ts"] }), bug("quick"), bug("slow"), bug("new"), bug("hidden", { hiddenBy: "quick" })];
  const seeds = { quick: shownBy(3), slow: shownBy(97), hidden: shownBy(1) };
  const chosen = Array.from({ length: 50 }, (_, commit) => listForCommit(bugs, seeds, `${commit}`, 1)).flat();
  expect(namesOf([...new Set(chosen)])).toEqual(["quick", "unit"]);
});
