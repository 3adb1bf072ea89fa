/** The census of leaks ignores the holders of `support/heap/bounded-holders.ts`, so something else must show that they have a limit. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { TESTED_HOLDERS, UNTESTED_HOLDERS } from "../support/heap/bounded-holders.ts";

test("the test of each holder's limit exists", () => {
  const isMissing = ([file, title]: readonly [string, string]): boolean =>
    !readFileSync(join(import.meta.dir, "..", file), "utf8").includes(JSON.stringify(title));
  expect(Object.entries(TESTED_HOLDERS).filter(([, holder]) => isMissing(holder.test))).toEqual([]);
});

test("the census ignores a further holder only if its limit has a test", () => {
  // Lower this when you move or remove an entry.
  expect(Object.keys(UNTESTED_HOLDERS)).toHaveLength(15);
});
