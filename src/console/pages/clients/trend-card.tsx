/** Small charts of the last hour, for the pages of an application and of a group. */
import { Card, formatInteger, TimeChart } from "../kit/kit.ts";
import "./clients.css";

export interface TrendChart {
  readonly label: string;
  readonly values: readonly (number | null)[];
  /** Whether the values count events. The current 30 s step is then left out, because its incomplete count would look like a decline. */
  readonly isCount?: boolean;
  /** Formats a value. By default, values are shown as whole numbers. */
  readonly format?: (value: number) => string;
}

const WHOLE_STEPS = Array.from({ length: 10 }, (_, power) => [1, 2, 5].map((digit) => digit * 10 ** power)).flat();

/**
 * Drops the last value of a chart, because the current 30 s interval is incomplete. The value is kept if fewer than two points would
 * remain, since a line needs two.
 */
const dropPresent = <Value,>(values: readonly Value[]) => (values.length > 2 ? values.slice(0, -1) : values);

export function TrendCard({ timesMs, charts }: { timesMs: readonly number[]; charts: readonly TrendChart[] }) {
  return (
    <Card title="The last hour" description="Each point covers 30 s. A broker that restarts forgets its part.">
      <div class="clients-trends">
        {charts.map(({ label, values, isCount, format }) => (
          <TimeChart
            key={label}
            label={`${label} over time`}
            timesMs={isCount ? dropPresent(timesMs) : timesMs}
            series={[isCount ? { label: `${label} in 30 s`, values: dropPresent(values) } : { label, values }]}
            height={120}
            {...(format === undefined ? { format: formatInteger, tickSteps: WHOLE_STEPS } : { format })}
          />
        ))}
      </div>
    </Card>
  );
}
