/**
 * Measures the README's figures of speed on the aged ordinary cluster, and Apache Kafka with the same clients. It writes them to the README
 * and to docs/performance.md. It takes about 20 minutes, and needs what `test/chaos/ordinary.ts` needs, and the machine for itself.
 *
 *   bun test/bench/headlines.ts [weir] [kafka]
 *
 * Finished rows are kept in build/bench/headlines/, so the other server can be measured later. Remove that folder for a new run.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { whyNoOrdinaryCluster } from "../chaos/ordinary/cluster.ts";
import { repositoryRoot } from "../support/tools.ts";
import { fillHeadlines, fillOrdinaryTable } from "./performance/headlines.ts";
import { HEADER, measureKafka, measureWeir } from "./performance/ordinary-rows.ts";
import { describeRun, type Rows, readBuiltCommit, renderTable } from "./performance/page.ts";

const SERVERS = { weir: measureWeir, kafka: measureKafka };
const FOLDER = join(repositoryRoot, "build", "bench", "headlines");
const [PAGE, README] = [join(repositoryRoot, "docs", "performance.md"), join(repositoryRoot, "README.md")];

const whyNot = whyNoOrdinaryCluster();
if (whyNot !== undefined) throw new Error(whyNot);
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(SERVERS);
if (!names.every((name) => Object.hasOwn(SERVERS, name))) throw new Error(`the servers are ${Object.keys(SERVERS).join(" and ")}`);

const fileOf = (name: string): string => join(FOLDER, `${name}.json`);
mkdirSync(FOLDER, { recursive: true });
for (const name of names.filter((each) => !existsSync(fileOf(each)))) {
  const run = describeRun(await readBuiltCommit());
  writeFileSync(fileOf(name), JSON.stringify({ run, rows: await SERVERS[name as keyof typeof SERVERS]() }));
}

const files = Object.keys(SERVERS).map(fileOf);
const results: { run: string; rows: Rows }[] = files.filter(existsSync).map((file) => JSON.parse(readFileSync(file, "utf8")));
const rows = results.flatMap((result) => result.rows);
console.log(renderTable(HEADER, rows));
if (results.length === files.length) {
  writeFileSync(PAGE, fillOrdinaryTable(readFileSync(PAGE, "utf8"), results[0]!.run, renderTable(HEADER, rows)));
  writeFileSync(README, fillHeadlines(readFileSync(README, "utf8"), readFileSync(PAGE, "utf8")));
  console.log("docs/performance.md and the README are written. Check that the sentences around the figures still hold.");
}
