// Watches: src/cluster/releases.ts test/nightly/last-release/excused.ts
/** Programs that were written for the last release keep working. Nearly all of src/ could break that, so nightly runs must notice it. */
import { expect } from "bun:test";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { checkRelease } from "./check.ts";

testIf(hasWeir, weirMissing)(
  "the last release's tests of commands, routes and metrics pass, apart from those that have an excuse",
  async () => expect(await checkRelease({ paths: [], lanes: 4 })).toEqual([]),
  3_600_000,
);
