import { expect, test } from "bun:test";
import { BORDER_EXCEPTIONS, SERVICE_EXCEPTIONS } from "../../../scripts/border-exceptions.ts";
import { checkBorder, listCrossings, listServiceCrossings } from "../../../scripts/lib/core-border.ts";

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
  expect({ files: paths.length, parts: Object.values(BORDER_EXCEPTIONS).flat().length }).toEqual({ files: 24, parts: 55 });
});

const SERVICES = `
import type { Clock } from "../base/clock.ts";
import type { LagSampler } from "../group/lag/lag-sampler.ts";
import type { LinkPort, LinkServices } from "../link/link-services.ts";
export interface LagSources {
  readonly sampler: LagSampler;
}
export interface ApiServices {
  /** It is no LinkPort. */
  readonly clock: Clock;
  readonly links: LinkServices;
  readonly lag: LagSources | undefined;
}`;

test("a file of the core crosses the border if it takes a service whose type belongs to an optional part", () => {
  const texts = {
    "src/api/services.ts": SERVICES,
    "src/api/handlers/00-produce.ts": 'type Services = Pick<\n  ApiServices,\n  | "clock"\n  | "links"\n>;',
    "src/api/indexed.ts": 'let lag: ApiServices["lag"];',
    "src/api/plain.ts": '// Not Pick<ApiServices, "links">.\ntype Services = Pick<ApiServices, "clock"> & Pick<Other, "links">;',
    "src/api/tenants/optional.ts": 'type Services = Pick<ApiServices, "links">;',
  };
  const crossings = listServiceCrossings(Object.entries(texts).map(([path, text]) => ({ path, text })));
  expect(crossings).toEqual({ "api/handlers/00-produce.ts": ["links"], "api/indexed.ts": ["findings"] });
  expect(checkBorder(crossings, { "api/indexed.ts": ["findings"] }, "service")).toEqual([
    { path: "src/api/handlers/00-produce.ts", message: expect.stringContaining('must not take a service of the optional part "links"') },
  ]);
});

test("the list of files that take optional services only shrinks", () => {
  const counts = { files: Object.keys(SERVICE_EXCEPTIONS).length, parts: Object.values(SERVICE_EXCEPTIONS).flat().length };
  // Lower these when you remove an entry.
  expect(counts).toEqual({ files: 11, parts: 11 });
});
