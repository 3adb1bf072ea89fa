/** docs/restore.md, line by line in one shell: a cluster comes back from its bucket with the commands of the page. */
import { expect } from "bun:test";
import { join } from "node:path";
import { typePage, whyNoTour } from "../../conformance/docs/tour.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "a cluster whose machine is lost is restored with the commands of the page",
  async () => {
    expect(await typePage(await Bun.file(join(repositoryRoot, "docs", "restore.md")).text())).toEqual([]);
  },
  120_000,
);
