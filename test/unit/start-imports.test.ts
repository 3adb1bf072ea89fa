/** What every start loads costs time and idle memory (docs/decisions/0021-the-start-loads-and-compiles-little.md). */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { repositoryRoot } from "../support/tools.ts";

const LOADED_AT_START = [
  "@bufbuild/protobuf/wire",
  "@exodus/bytes/encoding-lite.js",
  "bun:ffi",
  "commander",
  "node:crypto",
  "node:fs",
  "node:fs/promises",
  "node:os",
  "node:path",
];

function listStartImports(): { readonly files: ReadonlySet<string>; readonly libraries: ReadonlySet<string> } {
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
  return { files, libraries };
}

const { files, libraries } = listStartImports();

test("a start imports no library that only some brokers use", () => {
  expect([...libraries].sort()).toEqual(LOADED_AT_START);
});

test("of the code of tables, a start imports only the hook, its peer calls and the worker's verb", () => {
  const paths = Array.from(files, (file) => relative(repositoryRoot, file));
  expect(paths.filter((path) => /^src\/(table|broker\/tables|schema\/columns)\//.test(path)).sort()).toEqual([
    "src/broker/tables/wire-tables.ts",
    "src/table/commit/status-call.ts",
    "src/table/jobs/job-call.ts",
    "src/table/worker/worker-subcommand.ts",
  ]);
});

test("of the other clouds' stores, a start imports only the syntax of their settings", () => {
  const paths = Array.from(files, (file) => relative(repositoryRoot, file));
  expect(paths.filter((path) => /^src\/objectstore\/(gcs|azure|oss)\//.test(path) && !/-(bucket|container)\.ts$/.test(path))).toEqual([]);
});
