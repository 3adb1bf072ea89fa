/** docs/topics.md, line by line in one shell: every command works and prints what the page says. */
import { expect } from "bun:test";
import { join } from "node:path";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { START_BROKER, typePage, whyNoTour } from "./tour.ts";

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "a topic is forked, undeleted and exported with the commands of the page",
  async () => {
    const page = await Bun.file(join(repositoryRoot, "docs", "topics.md")).text();
    expect(await typePage(`${START_BROKER}\n${page}`)).toEqual([]);
  },
  300_000,
);
