/** A script that uses the older name of a log event or a metric keeps working. */
import { expect, test } from "bun:test";
import { EVENTS } from "../../../src/telemetry/events.ts";
import { StructuredLogger } from "../../../src/telemetry/logger.ts";
import { OLDER_EVENT_NAMES } from "../../../src/telemetry/older-names.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("a renamed event is written under both names, with the same message and fields", () => {
  const lines: string[] = [];
  const logger = new StructuredLogger({ clock: new ManualClock(), level: "info", format: "text", write: (line) => lines.push(line) });
  logger.info("balance.taken", "done", { asked: 3 });
  logger.info("broker.started", "serves");
  expect(lines.map((line) => line.slice(line.indexOf(" ") + 1))).toEqual([
    "INFO balance.taken done asked=3\n",
    "INFO share.taken done asked=3\n",
    "INFO broker.started serves\n",
  ]);
});

test("the list of events has both names and says which is the older one", () => {
  for (const [name, olderName] of OLDER_EVENT_NAMES) {
    expect(Object.keys(EVENTS)).toContain(name);
    expect(EVENTS[olderName]).toStartWith(`The older name of \`${name}\`.`);
  }
});

test("a renamed metric is shown under both names once it is declared", async () => {
  const metrics = new PrometheusMetrics();
  expect(await metrics.render()).not.toContain("weir_share_");
  metrics.counter("weir_balance_partitions_total", "Partitions.").add(7);
  expect((await metrics.render()).split("\n").filter((line) => line !== "")).toEqual([
    "# HELP weir_balance_partitions_total Partitions.",
    "# TYPE weir_balance_partitions_total counter",
    "weir_balance_partitions_total 7",
    "# HELP weir_share_partitions_total Partitions.",
    "# TYPE weir_share_partitions_total counter",
    "weir_share_partitions_total 7",
  ]);
});
