/** The files and functions that the READMEs of src/ name exist. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const SOURCE = join(import.meta.dir, "../../src");

test("the file of each stop of a path has the stop's function, and the call that leads to the next stop", () => {
  const stops = [...readFileSync(join(SOURCE, "README.md"), "utf8").matchAll(/^\| \d+ +\| `([^`]+)` +\| `([^`]+)` +\| `([^`]+)`/gm)];
  expect(stops).not.toEqual([]);
  const missing = stops.flatMap(([, file = "", ...names]) => {
    const text = readFileSync(join(SOURCE, file), "utf8");
    return names.filter((name) => !new RegExp(`\\b${name}[<(]`).test(text)).map((name) => `${file}: ${name}`);
  });
  expect(missing).toEqual([]);
});

test("every file that the README names exists", () => {
  const text = readFileSync(join(SOURCE, "README.md"), "utf8");
  const named = [...text.matchAll(/`((?:[a-z]+\/)+[0-9a-z-]+\.ts)`/g)].map(([, path = ""]) => path);
  const missing = named.filter((path) => !existsSync(join(SOURCE, path)) && !existsSync(join(SOURCE, "..", path)));
  expect(missing).toEqual([]);
});

test("every file in the table of a room's README exists in that module", () => {
  const missing = [...new Bun.Glob("*/**/README.md").scanSync(SOURCE)].flatMap((readme) => {
    const firstCells = readFileSync(join(SOURCE, readme), "utf8").match(/^\|[^|]*\|/gm) ?? [];
    const named = [...firstCells.join("").matchAll(/`([\w/-]+(?:\.ts|\/))`/g)].map(([, path = ""]) => join(dirname(readme), path));
    return named.filter((path) => !existsSync(join(SOURCE, path)));
  });
  expect(missing).toEqual([]);
});
