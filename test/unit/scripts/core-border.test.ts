import { expect, test } from "bun:test";
import { checkBorder, listCrossings } from "../../../scripts/lib/core-border.ts";

test("only imports from the core into an optional part cross the border", () => {
  const imports = new Map([
    ["src/partition/log.ts", ["src/link/a.ts", "src/metadata/links/b.ts", "src/api/own/table-request.ts", "src/storage/storage.ts"]],
    ["src/storage/storage.ts", ["src/base/assert.ts"]],
    ["src/link/a.ts", ["src/registry/b.ts"]],
    ["src/cli/command.ts", ["src/backup/point.ts"]],
  ]);
  expect(listCrossings(imports)).toEqual({ "partition/log.ts": ["links", "tables"] });
});

test("an exception covers one part, and must be removed with its import", () => {
  const exceptions = { "a.ts": ["links"], "gone.ts": ["tables"] };
  expect(checkBorder(exceptions, exceptions)).toEqual([]);
  expect(checkBorder({ "a.ts": ["links", "relays"] }, exceptions)).toEqual([
    { path: "src/a.ts", message: expect.stringContaining('must not import the optional part "relays"') },
    { path: "src/gone.ts", message: expect.stringContaining('no longer imports "tables"') },
  ]);
});
