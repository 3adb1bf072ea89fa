/** The lists of planted bugs follow the code. This test plants nothing: `run.ts` does. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { WITHOUT_FLUSH } from "../chaos/power-cuts/without-flush.ts";
import { ALL_SCENARIOS } from "../sim/find-scenario.ts";
import { MUTANTS, SIM_MUTANTS, UNIT_MUTANTS } from "./all.ts";
import { editsOf, withoutAssertions } from "./mutant.ts";
import { readNoticed } from "./noticed.ts";

const ROOT = join(import.meta.dir, "../..");

test("every planted bug has a place in the code", () => {
  const lost = [...UNIT_MUTANTS, ...SIM_MUTANTS.map(withoutAssertions), WITHOUT_FLUSH].flatMap((mutant) =>
    editsOf(mutant)
      .filter(({ file, find }) => readFileSync(join(ROOT, file), "utf8").split(find).length !== 2)
      .map(({ file, find }) => `${mutant.name}: ${file}: ${find}`),
  );
  expect(lost).toEqual([]);
});

test("names are unique, scenarios exist, and what hides has an entry in which its second check is gone too", () => {
  const names = new Set(SIM_MUTANTS.map(({ name }) => name));
  expect(names.size).toBe(SIM_MUTANTS.length);
  const scenarios: (string | undefined)[] = [undefined, ...ALL_SCENARIOS.map(({ name }) => name)];
  for (const { scenario, hiddenBy } of SIM_MUTANTS) {
    expect(scenarios).toContain(scenario);
    if (hiddenBy === undefined || hiddenBy.includes("(later: ")) continue;
    expect(MUTANTS.map(({ name }) => name)).toContain(hiddenBy.split(": ").at(-1) ?? "");
  }
});

test("the tests that must notice a planted bug exist", () => {
  const paths = new Set(UNIT_MUTANTS.flatMap(({ tests = [] }) => tests));
  expect([...paths].filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test("each planted bug of the simulator has a recorded seed that noticed it, unless a second check hides it", () => {
  const noticed = readNoticed();
  const missed = SIM_MUTANTS.filter(({ name, hiddenBy }) => hiddenBy === undefined && noticed[name] === undefined);
  expect(missed.map(({ name }) => name)).toEqual([]);
});
