/**
 * Times each feature through the interfaces that users call, on three brokers and a bucket with S3's latency. Each row runs at two sizes,
 * and the second is ten times the first. Rows with kcat are yardsticks.
 *
 *   bun test/bench/features.ts [--server EXECUTABLE] [--only PATTERN] [--scales 1,10]
 *
 * `long/commands/round-trips.test.ts` judges the counts of some rows.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { weirExecutable } from "../support/weir-process.ts";
import { ADMIN_ROWS } from "./features/admin-rows.ts";
import { RECORD_ROWS } from "./features/record-rows.ts";
import { type Figures, Stage } from "./features/stage.ts";
import { formatFigure, renderTable } from "./performance/page.ts";

const COLUMNS: Readonly<Record<string, (figures: Figures) => number>> = {
  Size: ({ size }) => size,
  Seconds: ({ seconds }) => seconds,
  "Command's CPU, s": ({ commandSeconds }) => commandSeconds,
  "Command's MiB": ({ commandBytes }) => commandBytes / 2 ** 20,
  "Brokers' CPU, s": ({ brokerSeconds }) => brokerSeconds,
  "Brokers' further MiB": ({ brokerBytes }) => brokerBytes / 2 ** 20,
  "Kafka requests": ({ requests }) => requests,
  "Round trips to the bucket in a row": ({ roundTrips }) => roundTrips,
};

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({ options: { server: text(weirExecutable), only: text(""), scales: text("1,10") } });
const rows = [...RECORD_ROWS, ...ADMIN_ROWS].filter(({ name }) => new RegExp(values.only).test(name));
const results = new Map(rows.map((row) => [row, [] as Figures[]]));
for (const scale of values.scales.split(",").map(Number)) {
  await using stage = await Stage.start(resolve(values.server));
  for (const [row, figures] of results) {
    try {
      figures.push(await stage.measure(row, scale));
      console.error(
        `${row.name}: ${Object.values(COLUMNS)
          .map((pick) => formatFigure(pick(figures.at(-1)!)))
          .join(" | ")}`,
      );
    } catch (error) {
      console.error(`${row.name} has failed: ${error}`);
      process.exitCode = 1;
    }
  }
}
const toCells = (figures: readonly Figures[]) => Object.values(COLUMNS).map((pick) => figures.map(pick).map(formatFigure).join(" / "));
const lines = Array.from(results, ([{ name }, figures]) => [name, ...toCells(figures)]);
console.log(renderTable(["Feature, and what its size counts", ...Object.keys(COLUMNS)], lines));
