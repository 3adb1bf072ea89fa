/** What every start loads costs time and idle memory (docs/decisions/0021-the-start-loads-and-compiles-little.md). */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { repositoryRoot } from "../support/tools.ts";

const LOADED_AT_START = [
  "@bufbuild/protobuf/wire",
  "bun:ffi",
  "commander",
  "node:crypto",
  "node:fs",
  "node:fs/promises",
  "node:os",
  "node:path",
];

test("a start imports no library that only some brokers use", () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  const files = new Set(["src/main.ts", "src/cli/start-command.ts"].map((path) => join(repositoryRoot, path)));
  const libraries = new Set<string>();
  for (const file of files) {
    for (const { kind, path } of transpiler.scanImports(readFileSync(file))) {
      if (kind !== "import-statement") continue;
      if (path.endsWith(".ts")) files.add(join(dirname(file), path));
      else if (!path.startsWith(".")) libraries.add(path);
    }
  }
  expect([...libraries].sort()).toEqual(LOADED_AT_START);
});
