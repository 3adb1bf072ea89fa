/** Small charts of the last hour, for the pages of an application and of a group. */
import { Card, formatInteger, TimeChart } from "../kit/kit.ts";
import "./clients.css";

export interface TrendChart {
  readonly label: string;
  readonly values: readonly (number | null)[];
  /** Without it, the values are whole numbers. */
  readonly format?: (value: number) => string;
}

const WHOLE_STEPS = Array.from({ length: 10 }, (_, power) => [1, 2, 5].map((digit) => digit * 10 ** power)).flat();

export function TrendCard({ timesMs, charts }: { timesMs: readonly number[]; charts: readonly TrendChart[] }) {
  return (
    <Card
      title="The last hour"
      description="Each point covers 30 s, and the last one is not over. A broker that restarts forgets its part."
    >
      <div class="clients-trends">
        {charts.map(({ label, values, format }) => (
          <TimeChart
            key={label}
            label={`${label} over time`}
            timesMs={timesMs}
            series={[{ label, values }]}
            height={120}
            {...(format === undefined ? { format: formatInteger, tickSteps: WHOLE_STEPS } : { format })}
          />
        ))}
      </div>
    </Card>
  );
}
