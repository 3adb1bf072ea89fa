/** The manual's brokers on one machine, line by line in one shell: every command works and prints what the page says. */
import { expect } from "bun:test";
import { typePage, whyNoTour } from "../../conformance/docs/tour.ts";
import { readSection } from "../../support/manual.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "brokers are added, drained, replaced and lost with the commands of the page",
  async () => {
    const together = readSection("scaling.md", "## Several brokers on one machine");
    const oneByOne = readSection("try-on-your-cloud.md", "### On one machine");
    expect(await typePage(together + oneByOne)).toEqual([]);
  },
  300_000,
);
