/** Renders a table that shows how a few figures have changed over the last hour. Each column covers one time span. */
import { TREND_STEP_MS } from "../../base/rates/trend.ts";
import { renderTable } from "../output.ts";

/** The table's columns, each with the time span that it covers in minutes before now. */
const SPANS = [
  { title: "60-30 min ago", from: 60, to: 30 },
  { title: "30-15 min ago", from: 30, to: 15 },
  { title: "15-5 min ago", from: 15, to: 5 },
  { title: "last 5 min", from: 5, to: 0 },
] as const;
const STEPS_IN_MINUTE = 60_000 / TREND_STEP_MS;

export interface TrendRow {
  readonly name: string;
  /** One value for each interval of `TREND_STEP_MS`, oldest first. The last is that of the current interval. */
  readonly values: readonly (number | null)[];
  /** Formats one cell from the non-null values in its column's time span. */
  readonly show: (values: readonly number[]) => string | null;
}

export const toMean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
export const showMost = (values: readonly number[]): string => String(Math.max(...values));

export function showPerMinute(counts: readonly number[]): string {
  const rate = toMean(counts) * STEPS_IN_MINUTE;
  return `${Number(rate.toFixed(rate < 10 ? 2 : 0))}/min`;
}

export function renderTrend(rows: readonly TrendRow[]): string {
  const toCells = ({ name, values, show }: TrendRow) => {
    const latestFirst = values.toReversed();
    const spans = SPANS.map(({ from, to }) =>
      latestFirst.slice(to * STEPS_IN_MINUTE, from * STEPS_IN_MINUTE).filter((value) => value !== null),
    );
    return [name, ...spans.map((known) => (known.length === 0 ? null : show(known)))];
  };
  return renderTable(["trend", ...SPANS.map(({ title }) => title)], rows.map(toCells));
}
