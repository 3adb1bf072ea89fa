import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { DOCUMENTED_RULES } from "./documented-rules.ts";

test("the table of the documentation lists the rules that are tested", () => {
  const page = readFileSync(new URL("../../../../src/schema/json/README.md", import.meta.url), "utf8");
  const rows = page
    .split("\n### The rules\n")[1]!
    .split("\n#")[0]!
    .split("\n")
    .filter((line) => line.startsWith("| "));
  const names = rows.slice(1).map((row) => row.split("|")[1]!.trim());
  expect(names.filter((name) => name !== "---").sort()).toEqual([...new Set(DOCUMENTED_RULES.map(({ name }) => name))].sort());
});
