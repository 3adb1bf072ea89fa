/**
 * Measures the README's figures of speed on the aged ordinary cluster, and writes them to the README and to docs/performance.md.
 * It takes up to 20 minutes, and needs what `test/chaos/ordinary.ts` needs, and the machine for itself.
 *
 *   bun test/bench/headlines.ts
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { whyNoOrdinaryCluster } from "../chaos/ordinary/cluster.ts";
import { repositoryRoot } from "../support/tools.ts";
import { fillHeadlines, fillOrdinaryTable } from "./performance/headlines.ts";
import { HEADER, measureOrdinaryRows } from "./performance/ordinary-rows.ts";
import { describeRun, readBuiltCommit, renderTable } from "./performance/page.ts";

const [PAGE, README] = [join(repositoryRoot, "docs", "performance.md"), join(repositoryRoot, "README.md")];

const whyNot = whyNoOrdinaryCluster();
if (whyNot !== undefined) throw new Error(whyNot);

const run = describeRun(await readBuiltCommit());
const table = renderTable(HEADER, await measureOrdinaryRows());
console.log(table);
writeFileSync(PAGE, fillOrdinaryTable(readFileSync(PAGE, "utf8"), run, table));
writeFileSync(README, fillHeadlines(readFileSync(README, "utf8"), readFileSync(PAGE, "utf8")));
console.log("docs/performance.md and the README are written. Check that the sentences around the figures still hold.");
