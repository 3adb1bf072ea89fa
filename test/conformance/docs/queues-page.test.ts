/** docs/queues.md, line by line in one shell: every command works and prints what the page says. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { readBlocks, START_BROKER, typePage, whyNoTour } from "./tour.ts";

const page = await Bun.file(join(repositoryRoot, "docs", "queues.md")).text();

test("the first queue takes five commands", () => {
  expect(readBlocks(page)[0]?.lines).toHaveLength(5);
});

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "a queue with dead letters and delays is made with the commands of the page",
  async () => {
    expect(await typePage(`${START_BROKER}\n${page}`)).toEqual([]);
  },
  300_000,
);
