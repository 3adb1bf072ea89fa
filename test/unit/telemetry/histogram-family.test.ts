import { expect, test } from "bun:test";
import * as client from "prom-client";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";

test("the text is the one that the library's histogram gives", async () => {
  const bounds = [0.0005, 1, 2.5];
  const metrics = new PrometheusMetrics();
  const registry = new client.Registry();
  const options = { help: "Help.", buckets: bounds, registers: [registry] };
  const labelled = new client.Histogram({ ...options, name: "a_seconds", labelNames: ["api"] });
  new client.Histogram({ ...options, name: "unused_seconds" });
  metrics.histogram("a_seconds", "Help.", bounds, { api: "Unused" });
  metrics.histogram("unused_seconds", "Help.", bounds);
  for (const api of ["Produce", 'with "quotes"']) {
    for (const value of [0, 0.0005, 0.75, 1, 1.25, 2.5, 100]) {
      labelled.labels({ api }).observe(value);
      metrics.histogram("a_seconds", "Help.", bounds, { api }).observe(value);
    }
  }
  expect(await metrics.render()).toBe(await registry.metrics());
});
