/**
 * The latency and CPU time of the recommended set-up under a light load, which is the README's headline. Needs root, Go and a quiet machine.
 *
 *   bun test/bench/three-zones.ts [--server EXECUTABLE]... [--runs 5] [--rates 100,400] [--warm-up 20] [--seconds 30] [--write]
 *
 * Several executables run in alternation. The figures are medians. `--write` puts those of the first one into docs/performance.md and the README.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { weirExecutable } from "../support/weir-process.ts";
import { THREE_ZONES, writeHeadline } from "./performance/headlines.ts";
import { describeRun, readBuiltCommit, renderTable } from "./performance/page.ts";
import { HEADER, measureThreeZones, toRows, type ZoneFigures } from "./performance/three-zones.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    server: { type: "string", multiple: true, default: [weirExecutable] },
    runs: text("5"),
    rates: text("100,400"),
    "warm-up": text("20"),
    seconds: text("30"),
    write: { type: "boolean" },
  },
});

const plan = { rates: values.rates.split(",").map(Number), warmUpSeconds: Number(values["warm-up"]), seconds: Number(values.seconds) };
const run = values.write ? describeRun(await readBuiltCommit()) : undefined;
const runs = new Map(values.server.map((server): [string, ZoneFigures[]] => [server, []]));
for (let round = 1; round <= Number(values.runs); round++) {
  for (const [server, figures] of runs) {
    figures.push(await measureThreeZones(resolve(server), plan));
    console.log(`${server}, run ${round}: ${JSON.stringify(figures.at(-1), (_, value) => value.toPrecision?.(3) ?? value)}`);
  }
}
const tables = Array.from(runs.values(), (figures) => renderTable(HEADER, toRows(figures)));
for (const [at, table] of tables.entries()) console.log(`\n${values.server[at]}\n\n${table}`);
if (run !== undefined) writeHeadline(THREE_ZONES, run, tables[0]!);
