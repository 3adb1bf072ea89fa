/** Producers wait while the event loop evaluates modules, and a file of schemas takes milliseconds. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { repositoryRoot } from "../../support/tools.ts";

const transpiler = new Bun.Transpiler({ loader: "ts" });

function listImports(file: string, wanted: Bun.ImportKind): string[] {
  const imports = transpiler.scanImports(readFileSync(file)).filter(({ kind, path }) => kind === wanted && path.endsWith(".ts"));
  return imports.map(({ path }) => join(dirname(file), path));
}

test("each file of schemas is loaded in a step of its own", () => {
  const loaded = new Set<string>();
  const load = (file: string): string[] => {
    if (loaded.has(file)) return [];
    loaded.add(file);
    return [...listImports(file, "import-statement").flatMap(load), file];
  };
  const buildsSchemas = (file: string): boolean => file.endsWith("-schemas.ts") && readFileSync(file, "utf8").includes("import { z }");
  const steps = listImports(join(repositoryRoot, "src/console/load-apps.ts"), "dynamic-import");
  const loadedByOthers = steps.flatMap((step) => load(step).filter((file) => file !== step && buildsSchemas(file)));
  expect(steps.map((step) => basename(step))).toContain("console-app.ts");
  expect(loadedByOthers).toEqual([]);
});
