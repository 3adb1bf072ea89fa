/** The table of assertions in the WAL's README follows the code. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const readSource = (path: string): string => readFileSync(join(import.meta.dir, "../../../../src", path), "utf8");

/** Returns a function or a method, from its name to the closing brace with the same indentation. */
function findFunction(source: string, name: string): string {
  const definition = new RegExp(`^(?:(?:export )?(?:async )?function ${name}\\([^]*?^}|  (?:async )?#?${name}\\([^]*?^  })$`, "m");
  return definition.exec(source)?.[0] ?? "";
}

test("each rule names two functions that have the quoted assertions", () => {
  const section = readSource("storage/wal/README.md").split("## Assertions")[1]?.split("\n## ")[0] ?? "";
  const rows = section.match(/^\|.*/gm)?.slice(2) ?? [];
  expect(rows.length).toBeGreaterThan(0);
  for (const row of rows) {
    const places = [...row.matchAll(/`(\w+)` in `([\w/.-]+)`: "([^"]+)"/g)];
    expect(places, row).toHaveLength(2);
    for (const [, name = "", path = "", message] of places) {
      const assertions = findFunction(readSource(path), name).match(/^ +assert\([^;]*;/gm) ?? [];
      expect(assertions.join("\n"), `${name} in ${path}`).toContain(`"${message}"`);
    }
  }
});
