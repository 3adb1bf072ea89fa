import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../../../support/tools.ts";
import { RULES } from "./rule-pairs.ts";

test("the README lists the same rules, and each has an accepted and a refused pair", () => {
  const page = readFileSync(join(repositoryRoot, "src", "schema", "protobuf", "README.md"), "utf8");
  const rows = page.split("| Topic |")[1]!.split("\n\n")[0]!.split("\n").slice(2);
  expect(rows.map((row) => row.split("|")[1]!.trim())).toEqual(Object.keys(RULES));
  for (const [index, { accepted, refused }] of Object.values(RULES).entries()) {
    expect(Math.min(accepted.length, refused.length)).toBeGreaterThan(0);
    const named = /`([A-Z_]+)` \|$/.exec(rows[index]!)?.[1];
    if (named !== undefined) expect(new Set(refused.map(([, , rule]) => rule))).toEqual(new Set([named]));
  }
});
