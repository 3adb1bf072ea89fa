/** Throughput and latency of up to the last hour. */
import type { History } from "../../api/figures/figure-schemas.ts";
import { Await, api, Card, formatByteRate, formatDuration, TimeChart, useLoad } from "../kit/kit.ts";

/** The brokers add a point this often. */
const STEP_MS = 10_000;

/** Brokers that started a few minutes ago fill the chart with those minutes. */
function trim(history: History): History {
  const first = Math.max(
    0,
    history.producedBytes.findIndex((value) => value !== null),
  );
  return Object.fromEntries(
    Object.entries(history).map(([name, value]) => [name, Array.isArray(value) && name !== "missing" ? value.slice(first) : value]),
  ) as History;
}

export function HistoryCharts() {
  const loaded = useLoad(async (signal) => trim(await api<History>("/cluster/history", { signal })), [], STEP_MS);
  return (
    <Await loaded={loaded}>
      {({ timesMs, producedBytes, fetchedBytes, produceP50Ms, produceP99Ms }) => (
        <div class="columns">
          <Card title="Throughput">
            <TimeChart
              label="Throughput over time"
              timesMs={timesMs}
              format={formatByteRate}
              series={[
                { label: "Produced", values: producedBytes },
                { label: "Consumed", values: fetchedBytes },
              ]}
            />
          </Card>
          <Card title="Produce latency">
            <TimeChart
              label="Produce latency over time"
              timesMs={timesMs}
              format={formatDuration}
              series={[
                { label: "Median", values: produceP50Ms },
                { label: "p99", values: produceP99Ms },
              ]}
            />
          </Card>
        </div>
      )}
    </Await>
  );
}
