/**
 * Measures the single loads of docs/performance.md with `dist/weir`, and writes their tables. It takes about half an hour, and needs the
 * machine for itself. Needs root and the programs of `.ci/install`.
 *
 *   bun test/bench/performance.ts [--only NAME,...] [--quick]
 *
 * Finished tables are kept in build/bench/performance/COMMIT/, so after a failure the same command measures only the others. Remove that
 * folder for a new run. With --only or --quick, the tables are only printed.
 * --quick shortens each window to check the programs, so its figures mean nothing.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { repositoryRoot } from "../support/tools.ts";
import { describeRun, fillPage, type Rows, readBuiltCommit, renderTable, type Table } from "./performance/page.ts";
import { TABLES } from "./performance/tables.ts";
import { readStolenSeconds } from "./process-usage.ts";

interface Measured {
  readonly rows: Rows;
  readonly seconds: number;
  readonly stolenSeconds: number;
}

const PAGE = join(repositoryRoot, "docs", "performance.md");

const { values } = parseArgs({ options: { only: { type: "string" }, quick: { type: "boolean", default: false } } });
const names = values.only?.split(",") ?? Object.keys(TABLES);
if (!names.every((name) => Object.hasOwn(TABLES, name))) throw new Error(`--only is a list of ${Object.keys(TABLES).join(", ")}`);
const writesPage = values.only === undefined && !values.quick;
const commit = writesPage ? await readBuiltCommit() : "";

async function measure(table: Table): Promise<Measured> {
  const [beganMs, stolenBefore] = [performance.now(), readStolenSeconds()];
  const rows = await table.measure((seconds) => (values.quick ? 1 : seconds));
  return { rows, seconds: (performance.now() - beganMs) / 1000, stolenSeconds: readStolenSeconds() - stolenBefore };
}

async function measureOnce(name: string, table: Table): Promise<Measured> {
  const folder = join(repositoryRoot, "build", "bench", "performance", commit);
  const file = join(folder, `${name}.json`);
  mkdirSync(folder, { recursive: true });
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(await measure(table)));
  return JSON.parse(readFileSync(file, "utf8"));
}

const results = new Map<string, Measured>();
for (const name of names) {
  const table = TABLES[name]!;
  const measured = await (writesPage ? measureOnce(name, table) : measure(table)).catch(console.error);
  if (measured === undefined) continue;
  results.set(name, measured);
  const stolenPercent = (100 * measured.stolenSeconds) / measured.seconds / availableParallelism();
  console.log(`${name}, in ${Math.round(measured.seconds)} s, with ${stolenPercent.toFixed(1)} % of the CPU time lost to the hypervisor:`);
  console.log(`\n${renderTable(table.header, measured.rows)}\n`);
}
const failed = names.filter((name) => !results.has(name));
if (failed.length > 0) throw new Error(`these tables have failed, so no page is written: ${failed.join(", ")}`);
if (writesPage) {
  const tables = [...results].map(([name, { rows }]) => ({ header: TABLES[name]!.header, rows }));
  writeFileSync(PAGE, fillPage(readFileSync(PAGE, "utf8"), describeRun(commit), tables));
  console.log("docs/performance.md is written. Check that the sentences around its tables still hold.");
}
