import { expect, test } from "bun:test";
import { BORDER_EXCEPTIONS } from "../../../scripts/border-exceptions.ts";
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

test("the list of exceptions only shrinks, and has no file on the path of a record or of an offset commit", () => {
  const paths = Object.keys(BORDER_EXCEPTIONS);
  const closed =
    /^(?:partition|storage|coordinator|group|transaction|security|server|protocol|api\/(?:produce|fetch))\/|^api\/handlers\/0[018]-/;
  expect(paths.filter((path) => closed.test(path))).toEqual([]);
  // Lower these when you remove an entry.
  expect({ files: paths.length, parts: Object.values(BORDER_EXCEPTIONS).flat().length }).toEqual({ files: 26, parts: 59 });
});
