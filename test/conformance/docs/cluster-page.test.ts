/** docs/cluster.md, and what docs/operations.md says of several brokers, line by line in one shell: every command works and prints what the pages say. */
import { expect } from "bun:test";
import { join } from "node:path";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { typePage, whyNoTour } from "./tour.ts";

async function readPages(): Promise<string> {
  const read = (name: string): Promise<string> => Bun.file(join(repositoryRoot, "docs", name)).text();
  const section = /^## Several brokers$.*?(?=^## )/ms.exec(await read("operations.md"))?.[0];
  if (section === undefined) throw new Error("docs/operations.md says nothing of several brokers");
  return `${await read("cluster.md")}\n${section}`;
}

testIf(hasWeir && whyNoTour === undefined, whyNoTour ?? weirMissing)(
  "brokers are added, drained, replaced and lost with the commands of the pages",
  async () => {
    expect(await typePage(await readPages())).toEqual([]);
  },
  240_000,
);
