/** Throughput and latency of the last hour or day. */
import type { History } from "../../api/stats/stats-schemas.ts";
import { Await, Card, formatByteRate, formatDuration, getTenant, TimeChart, useApi, useChartRange } from "../kit/kit.ts";

/** The brokers add a point this often. */
const STEP_MS = 10_000;

export function HistoryCharts() {
  const { range, rangeSwitch } = useChartRange();
  const loaded = useApi<History>("/cluster/history", { query: { range }, refreshMs: STEP_MS });
  // The latency is that of the whole cluster.
  const isMember = getTenant() !== undefined;
  return (
    <Await loaded={loaded}>
      {({ timesMs, producedBytes, fetchedBytes, produceP50Ms, produceP99Ms, isPartial }) => (
        <div class={isMember ? undefined : "columns"}>
          <Card title="Throughput" actions={rangeSwitch}>
            <TimeChart
              label="Throughput over time"
              timesMs={timesMs}
              isPartial={isPartial}
              format={formatByteRate}
              series={[
                { label: "Produced", values: producedBytes },
                { label: "Consumed", values: fetchedBytes },
              ]}
            />
          </Card>
          {!isMember && (
            <Card title="Produce latency" actions={rangeSwitch}>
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
          )}
        </div>
      )}
    </Await>
  );
}
