/** The manual's brokers on one machine, and then brokers-by-hand.md, in one shell. Every command works and prints what its page says. */
import { expect } from "bun:test";
import { typePage, whyNoTour } from "../../conformance/docs/tour.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "brokers are added, drained, replaced and lost with the commands of the page",
  async () => {
    const together = readSection("scaling.md", "## Several brokers on one machine");
    const oneByOne = readPage("../test/long/cluster/brokers-by-hand.md");
    expect(await typePage(together + oneByOne)).toEqual([]);
  },
  300_000,
);
