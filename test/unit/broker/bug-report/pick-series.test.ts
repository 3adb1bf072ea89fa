import { expect, test } from "bun:test";
import { pickSeries, SERIES_OF_METRIC } from "../../../../src/broker/bug-report/pick-series.ts";

const metric = (name: string, count: number, label = "partition"): string =>
  [`# HELP ${name} Some.`, `# TYPE ${name} gauge`, ...Array.from({ length: count }, (_, at) => `${name}{${label}="${at}"} 1`)].join("\n");

test("a metric of 100,000 partitions is cut and named, and what clients push is left out", () => {
  const text = [metric("large", 100_000), metric("pushed", 1, "client_instance_id"), metric("empty", 0), metric("last", 1)].join("\n\n");
  const { series, cutNames } = pickSeries(`${text}\n`);
  expect({ length: series.length, last: series.at(-1), cutNames }).toEqual({
    length: SERIES_OF_METRIC + 1,
    last: 'last{partition="0"} 1',
    cutNames: ["large"],
  });
});

test("many large metrics share the bound", () => {
  const { series, cutNames } = pickSeries(Array.from({ length: 200 }, (_, at) => metric(`metric_${at}`, 500)).join("\n\n"));
  expect(series.join("").length).toBeLessThanOrEqual(512 * 1024);
  expect(cutNames).toHaveLength(200);
  expect(series.at(-1)).toStartWith("metric_199{");
});
