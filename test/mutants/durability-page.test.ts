/** durability.md names the planted bugs of the rules of durability. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../support/tools.ts";
import { MUTANTS } from "./all.ts";

test("every planted bug that durability.md names exists", () => {
  const page = readFileSync(join(repositoryRoot, "test", "mutants", "durability.md"), "utf8");
  const named = [...page.matchAll(/`([a-z]+(?:-[a-z]+)+)`/g)].map(([, name]) => name);
  expect(named).toContain("takeover-of-former-side");
  expect(named.filter((name) => !MUTANTS.some((mutant) => mutant.name === name))).toEqual([]);
});
