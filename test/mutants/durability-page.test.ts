/** durability.md names the planted bugs of the rules of durability. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../support/tools.ts";
import { MUTANTS } from "./all.ts";

const PAGE = readFileSync(join(repositoryRoot, "test", "mutants", "durability.md"), "utf8");
const NAMED = [...PAGE.matchAll(/`([a-z]+(?:-[a-z]+)+)`/g)].map(([, name]) => name);

test("every planted bug that durability.md names exists", () => {
  expect(NAMED).toContain("takeover-of-former-side");
  expect(NAMED.filter((name) => !MUTANTS.some((mutant) => mutant.name === name))).toEqual([]);
});

test("the week of reading names files that exist, and each file with one of those planted bugs", () => {
  const map = readFileSync(join(repositoryRoot, "src", "README.md"), "utf8");
  const week = map.split("\n## ").find((section) => section.startsWith("One week of reading")) ?? "";
  const files = [...week.matchAll(/^\|[^|]*\| `(.*?)` \|([^|]*)\|/gm)].flatMap(([, folder = "", names = ""]) =>
    [...names.matchAll(/`(.*?)`/g)].map(([, name = ""]) => join("src", folder, name)),
  );
  const planted = MUTANTS.filter(({ name }) => NAMED.includes(name)).map(({ file }) => file);
  expect({
    missing: files.filter((file) => !existsSync(join(repositoryRoot, file))),
    omitted: planted.filter((file) => !files.includes(file)),
  }).toEqual({ missing: [], omitted: [] });
});
