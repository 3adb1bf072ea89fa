/** The layer check finds what it is for, and is quiet about what is allowed. */
import { expect, test } from "bun:test";
import { allowedImports, checkLayers, findCycles, moduleOf } from "../../../scripts/check-layers.ts";

const file = (path: string, text: string) => ({ path, text });

test("an import of a module above is found, with its line", () => {
  const findings = checkLayers([file("src/storage/a.ts", '// one\nimport { x } from "../api/handler.ts";\n')]);
  expect(findings).toHaveLength(1);
  expect(findings[0]).toMatchObject({ path: "src/storage/a.ts", line: 2 });
  expect(findings[0]?.message).toContain("storage must not import api");
});

test("exports from, dynamic imports and type imports count too", () => {
  expect(checkLayers([file("src/base/a.ts", 'export { x } from "../config/config.ts";')])).toHaveLength(1);
  expect(checkLayers([file("src/base/a.ts", 'await import("../config/config.ts");')])).toHaveLength(1);
  expect(checkLayers([file("src/base/a.ts", 'import type { X } from "../config/config.ts";')])).toHaveLength(1);
});

test("imports of modules below, of the same module and of packages are allowed", () => {
  const text =
    'import { a } from "../storage/storage.ts";\nimport { b } from "./b.ts";\nimport fs from "node:fs";\nimport c from "prom-client";';
  expect(checkLayers([file("src/partition/a.ts", text)])).toEqual([]);
});

test("only the console may load the schemas of reports, and other modules import their types", () => {
  const count = (module: string, names: string) =>
    checkLayers([file(`src/${module}/a.ts`, `import ${names} from "../protocol/report-schemas.ts";`)]).length;
  expect(count("cli", "{ Takeover }")).toBe(1);
  expect(count("cli", "{ type Takeover }")).toBe(1);
  expect(count("cli", "type { Takeover }")).toBe(0);
  expect(count("console", "{ Takeover }")).toBe(0);
});

test("an import in a comment is no import", () => {
  expect(checkLayers([file("src/base/a.ts", '// import { x } from "../api/handler.ts";\n/* from "../cli/x.ts" */')])).toEqual([]);
});

test("an unknown module, and an import that leaves src, are found", () => {
  expect(checkLayers([file("src/misc/a.ts", "")])).toHaveLength(1);
  expect(checkLayers([file("src/base/a.ts", 'import x from "../../test/x.ts";')])).toHaveLength(1);
});

test("a circle between files is found, also one of types alone", () => {
  const a = file("src/base/a.ts", 'import { b } from "./b.ts";');
  const b = file("src/base/b.ts", 'import { c } from "./c.ts";');
  const c = file("src/base/c.ts", 'import { a } from "./a.ts";');
  expect(findCycles([a, b, c])).toHaveLength(1);
  expect(findCycles([a, b, c])[0]?.message).toContain("src/base/a.ts -> src/base/b.ts -> src/base/c.ts -> src/base/a.ts");
  expect(findCycles([a, b, file("src/base/c.ts", 'import type { a } from "./a.ts";')])).toHaveLength(1);
  expect(findCycles([a, b, file("src/base/c.ts", 'export type { a } from "./a.ts";')])).toHaveLength(1);
  expect(findCycles([a, b, file("src/base/c.ts", "")])).toEqual([]);
});

test("no room may import itself through another: what is allowed points one way", () => {
  const mutual: string[] = [];
  for (const [module, allowed] of Object.entries(allowedImports)) {
    for (const other of allowed) if (allowedImports[other]?.includes(module)) mutual.push([module, other].sort().join("-"));
  }
  expect([...new Set(mutual)].sort()).toEqual([]);
});

test("modules by path", () => {
  expect(moduleOf("src/main.ts")).toBe("main");
  expect(moduleOf("src/storage/wal/x.ts")).toBe("storage");
  expect(moduleOf("test/unit/x.ts")).toBeUndefined();
});

test("the console's pages and the broker share only types", () => {
  const page = (text: string) => checkLayers([file("src/console/pages/a.tsx", text)]);
  expect(page('import type {\n  A,\n} from "../api/a.ts";\nimport { b } from "./b.ts";')).toEqual([]);
  expect(page('import type { B } from "./b.ts";\nimport { A } from "../api/a.ts";')).toHaveLength(1);
  expect(checkLayers([file("src/console/a.ts", 'import { b } from "./pages/b.ts";')])).toHaveLength(1);
});
