/** Which seeds and scenarios the short soaks of CI run. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../support/tools.ts";
import { SCENARIOS } from "./scenarios.ts";
import { countSeeds, FIXED_FIRST_SEED, listShares, planShortSoak } from "./short-plan.ts";
import { getSoakKind, SOAK_KINDS } from "./soak-kinds.ts";

const KINDS = Object.keys(SOAK_KINDS).filter((name) => getSoakKind(name).short !== undefined);
const JOBS = readFileSync(join(repositoryRoot, ".ci", "jobs"), "utf8");
const GATE_TIMES = Number(/^ +soaks\) run_soaks .* --times (\d+) --from random ;;$/m.exec(JOBS)?.[1]);

const plan = (kind: string, firstSeed: number, times = 1) => planShortSoak(kind, firstSeed, countSeeds(kind, firstSeed) * times);

function listMissed(kind: string, firstSeed: number, times = 1): string[] {
  const reached = plan(kind, firstSeed, times).map(({ scenario }) => scenario);
  return listShares(kind).flatMap(({ name }) => (reached.includes(name) ? [] : [name]));
}

test.each(["mixed", "recovery", "queues", "pages"])("the fixed seeds of %s reach each of its scenarios", (kind) => {
  expect(listShares(kind).length).toBeGreaterThan(1);
  expect({ missed: listMissed(kind, FIXED_FIRST_SEED) }).toEqual({ missed: [] });
});

test.each(KINDS)("the gate's new seeds of %s reach each of its scenarios", (kind) => {
  for (const firstSeed of [10_000, 1_234_567]) expect({ missed: listMissed(kind, firstSeed, GATE_TIMES) }).toEqual({ missed: [] });
});

test("each scenario of scenarios.ts is in a short soak", () => {
  const soaked = KINDS.flatMap(listShares).map(({ name }) => name);
  expect({ missed: SCENARIOS.map(({ name }) => name).filter((name) => !soaked.includes(name)) }).toEqual({ missed: [] });
});

test("the checks of each commit name no seed and no day, so they run the fixed ones", () => {
  const checks = /^run_checks\(\) \{$.*?^\}$/ms.exec(JOBS)![0];
  expect(checks.match(/run_(?:soaks|mutants) .*/g)).toEqual(["run_soaks short-soaks 70", "run_mutants few-mutants 70 --fixed"]);
});

test("a longer plan begins with the shorter one, repeats no run, and follows the shares", () => {
  const long = planShortSoak("recovery", 7, 20);
  expect(long.slice(0, 6)).toEqual(planShortSoak("recovery", 7, 6));
  expect(new Set(long.map(({ seed, scenario }) => `${seed} ${scenario}`)).size).toBe(20);
  // Its scenarios have the shares 9 and 1.
  expect(long.filter(({ scenario }) => scenario === "cluster-disasters")).toHaveLength(2);
});

test("another first seed gives every scenario other seeds", () => {
  const fixed = plan("mixed", FIXED_FIRST_SEED);
  expect(plan("mixed", 10_000).filter((run) => fixed.some(({ seed }) => seed === run.seed))).toEqual([]);
});
