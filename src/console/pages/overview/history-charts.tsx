/** Throughput and latency of up to the last hour. */
import type { History } from "../../api/figures/figure-schemas.ts";
import { Await, Card, formatByteRate, formatDuration, TimeChart, useApi } from "../kit/kit.ts";

/** The brokers add a point this often. */
const STEP_MS = 10_000;

export function HistoryCharts() {
  const loaded = useApi<History>("/cluster/history", { refreshMs: STEP_MS });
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
