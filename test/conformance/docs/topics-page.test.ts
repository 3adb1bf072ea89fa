/** docs/topics.md, line by line in one shell: every command works and prints what the page says. */
import { expect } from "bun:test";
import { join } from "node:path";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { typePage, whyNoTour } from "./tour.ts";

/** The page asks for a running broker. */
const START = [
  "```sh",
  "weir start --memory >>weir.log 2>&1 &",
  "curl -sS --retry 60 --retry-all-errors --retry-delay 1 --fail 127.0.0.1:8080/readyz",
  "```",
].join("\n");

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "a topic is forked with the commands of the page",
  async () => {
    const page = await Bun.file(join(repositoryRoot, "docs", "topics.md")).text();
    expect(await typePage(`${START}\n${page}`)).toEqual([]);
  },
  120_000,
);
