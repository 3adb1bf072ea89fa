/** Throughput and latency of the last hour or day. */
import type { History } from "../../api/stats/stats-schemas.ts";
import { Await, Card, formatByteRate, formatDuration, isMember, TimeChart, useApi, useChartRange } from "../kit/kit.ts";

/** The interval at which brokers add a point to their history, and at which the charts are refreshed. */
const STEP_MS = 10_000;

export function ThroughputChart({ history, ...chart }: { history: History; label: string; height?: number }) {
  const series = [
    { label: "Produced", values: history.producedBytes },
    { label: "Consumed", values: history.fetchedBytes },
  ];
  return <TimeChart {...chart} timesMs={history.timesMs} isPartial={history.isPartial} format={formatByteRate} series={series} />;
}

export function HistoryCharts() {
  const { range, rangeSwitch } = useChartRange();
  const loaded = useApi<History>("/cluster/history", { query: { range }, refreshMs: STEP_MS });
  // Members of a tenant get no latency chart, because the latency is measured for the whole cluster.
  return (
    <Await loaded={loaded}>
      {(history) => (
        <div class={isMember() ? undefined : "columns"}>
          <Card title="Throughput" actions={rangeSwitch}>
            <ThroughputChart label="Throughput over time" history={history} />
          </Card>
          {!isMember() && (
            <Card title="Produce latency" actions={rangeSwitch}>
              <TimeChart
                label="Produce latency over time"
                timesMs={history.timesMs}
                isPartial={history.isPartial}
                format={formatDuration}
                series={[
                  { label: "Median", values: history.produceP50Ms },
                  { label: "p99", values: history.produceP99Ms },
                ]}
              />
            </Card>
          )}
        </div>
      )}
    </Await>
  );
}
