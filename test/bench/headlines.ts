/**
 * Measures the aged ordinary cluster, and writes its table to the README and to docs/performance.md.
 * It takes up to 20 minutes, and needs what `test/chaos/ordinary.ts` needs, and the machine for itself.
 *
 *   bun test/bench/headlines.ts
 */
import { whyNoOrdinaryCluster } from "../chaos/ordinary/cluster.ts";
import { ORDINARY, writeHeadline } from "./performance/headlines.ts";
import { HEADER, measureOrdinaryRows } from "./performance/ordinary-rows.ts";
import { describeRun, readBuiltCommit, renderTable } from "./performance/page.ts";

const whyNot = whyNoOrdinaryCluster();
if (whyNot !== undefined) throw new Error(whyNot);

const run = describeRun(await readBuiltCommit());
const table = renderTable(HEADER, await measureOrdinaryRows());
console.log(table);
writeHeadline(ORDINARY, run, table);
