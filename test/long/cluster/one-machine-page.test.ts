/** docs/one-machine.md, line by line in one shell: every command works and prints what the page says. */
import { expect } from "bun:test";
import { join } from "node:path";
import { typePage, whyNoTour } from "../../conformance/docs/tour.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "brokers are added, drained, replaced and lost with the commands of the page",
  async () => {
    expect(await typePage(await Bun.file(join(repositoryRoot, "docs", "one-machine.md")).text())).toEqual([]);
  },
  300_000,
);
