/** The past lag of a group, in records and in time. */
import type { LagHistory } from "../../api/stats/stats-schemas.ts";
import { Await, Card, formatCompact, formatDuration, groupUrl, TimeChart, useApi, useChartRange } from "../kit/kit.ts";

/** The interval at which the group coordinator samples the lag. */
const STEP_MS = 10_000;

const times = (unitMs: number, counts: readonly number[]): number[] => counts.map((count) => count * unitMs);
const DECIMAL = [1, 2, 5, 10, 20, 50, 100, 200, 500];
const ROUND_DURATIONS_MS = [
  ...DECIMAL,
  ...times(1_000, [1, 2, 5, 10, 30]),
  ...times(60_000, [1, 2, 5, 10, 30]),
  ...times(3_600_000, [1, 2, 6, 12]),
  ...times(86_400_000, [...DECIMAL, 2_000, 20_000]),
];

export function LagCharts({ group }: { group: string }) {
  const { range, rangeSwitch } = useChartRange();
  const loaded = useApi<LagHistory>(`${groupUrl(group)}/history`, { query: { range }, refreshMs: STEP_MS });
  return (
    <Card title="Lag over time" actions={rangeSwitch}>
      <Await loaded={loaded}>
        {({ timesMs, lag, lagMs, isPartial }) => {
          const shared = { timesMs, isPartial, height: 150, partialNote: "Dashed lines lack a topic whose lag could not be measured." };
          return (
            <div class="columns">
              <TimeChart {...shared} label="Lag in records" series={[{ label: "Unread records", values: lag }]} format={formatCompact} />
              <TimeChart
                {...shared}
                label="Lag in time"
                series={[{ label: "Longest wait", values: lagMs }]}
                format={formatDuration}
                tickSteps={ROUND_DURATIONS_MS}
              />
            </div>
          );
        }}
      </Await>
    </Card>
  );
}
