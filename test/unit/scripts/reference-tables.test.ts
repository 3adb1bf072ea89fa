/** The hand-written tables that users look things up in have everything that the code has. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { FINDING_CODES } from "../../../src/config/findings/finding-codes.ts";
import { repositoryRoot } from "../../support/tools.ts";

const read = (path: string): string => readFileSync(join(repositoryRoot, path), "utf8");

test("the pages on findings name every code", () => {
  const text = ["group/lag", "group/history", "api/applications"].map((module) => read(`src/${module}/README.md`)).join("");
  expect(FINDING_CODES.filter((code) => !text.includes(`\`${code}\``))).toEqual([]);
});

test("the table of why partitions wait has every cause", () => {
  const causes = [...read("src/protocol/waits/wal-wait.ts").matchAll(/readonly cause: "([\w-]+)"/g)].map(([, cause]) => cause);
  const [, section = ""] = read("src/cluster/takeover/README.md").split("\n| `cause` |");
  expect(causes).toContain("silent");
  expect([...section.matchAll(/^\| `([\w-]+)` \|/gm)].map(([, cause]) => cause)).toEqual(causes);
});
