/**
 * Line charts of values over time. A null value is a gap in the line. Values that are based on incomplete data are drawn as a dashed line.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { Segmented } from "./fields.tsx";
import { formatLocalTime, formatTime, UNKNOWN } from "./format.ts";
import { useQuery } from "./hooks.ts";
import { isSystemDark, theme } from "./theme.ts";

type Values = readonly (number | null)[];

interface TimeChartProps {
  /** The chart's name for screen readers. */
  label: string;
  timesMs: readonly number[];
  /** The lines of the chart, at most four. */
  series: readonly { readonly label: string; readonly values: Values }[];
  /** For each point in time, whether its data is incomplete. The true values may then be higher, and the point is drawn dashed. */
  isPartial?: readonly boolean[];
  /** The note below the chart that explains why some values are incomplete. */
  partialNote?: string;
  format: (value: number) => string;
  /** The allowed distances between the grid lines of the y axis. By default, they are round decimal numbers. */
  tickSteps?: number[];
  height?: number;
}

const FORGOTTEN = "Dashed lines and gaps lack the data of a broker that was restarted or lost.";

const RANGES = [
  ["hour", "Hour"],
  ["day", "Day"],
] as const;

/**
 * Returns the time range that the page's charts show (an hour or a day), and the control that switches it. The choice is stored in the URL.
 */
export function useChartRange() {
  const [query, change] = useQuery({ range: "hour" });
  const range = query.range === "day" ? "day" : "hour";
  return { range, rangeSwitch: <Segmented label="Time shown" value={range} options={RANGES} onChange={(range) => change({ range })} /> };
}

/** Resolves the CSS variable `--NAME` to a colour, because a canvas cannot use CSS variables. */
function readColour(element: HTMLElement, name: string): string {
  element.style.color = `var(--${name})`;
  return getComputedStyle(element).color;
}

function makeOptions(element: HTMLElement, { series, format, tickSteps, height = 190 }: TimeChartProps): uPlot.Options {
  const line = { stroke: readColour(element, "line"), width: 1 };
  const axis = { stroke: readColour(element, "muted"), font: "11px system-ui, sans-serif", ticks: { show: false } };
  const formatTicks = (_: uPlot, ticks: number[], _axis: number, _space: number, stepMs: number) =>
    ticks.map((ms) => formatLocalTime(ms).slice(11, stepMs < 60_000 ? 19 : 16));
  return {
    width: element.clientWidth,
    height,
    ms: 1,
    padding: [8, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: { y: { range: (_, _min, max) => [0, max > 0 ? max * 1.1 : 4] } },
    axes: [
      { ...axis, grid: { show: false }, size: 26, space: 80, values: formatTicks },
      {
        ...axis,
        grid: line,
        size: 66,
        space: 36,
        ...(tickSteps && { incrs: tickSteps }),
        values: (_, ticks) => ticks.map((tick) => format(tick)),
      },
    ],
    series: [
      {},
      ...series.flatMap((_, index) => {
        const stroke = readColour(element, `series-${index}`);
        const fill = stroke.replace(/^rgb\((.*)\)$/, "rgba($1, 0.07)");
        return [
          { stroke, fill, width: 1.75, points: { show: false } },
          { stroke, dash: [3, 4], width: 1.25, points: { show: false } },
        ];
      }),
    ],
  };
}

export function TimeChart(props: TimeChartProps) {
  const { label, timesMs, series, isPartial, format, height = 190 } = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [pointed, setPointed] = useState<number>();
  // Leading points without data are dropped, so that a history of only a few minutes still fills the chart's width.
  const first = Math.max(
    0,
    timesMs.findIndex((_, index) => series.some(({ values }) => values[index] !== null)),
  );
  const only = (values: Values, partial: boolean) => values.map((value, at) => ((isPartial?.[at] ?? false) === partial ? value : null));
  const columns = [timesMs, ...series.flatMap(({ values }) => [only(values, false), only(values, true)])];
  const data = columns.map((column) => column.slice(first)) as uPlot.AlignedData;
  useEffect(() => {
    const element = holder.current!;
    const hooks = { setCursor: [({ cursor }: uPlot) => setPointed(cursor.idx ?? undefined)] };
    const made = new uPlot({ ...makeOptions(element, props), hooks }, data, element);
    plot.current = made;
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [theme.value, isSystemDark.value, series.length, height]);
  useEffect(() => plot.current?.setData(data), [timesMs, ...series.map(({ values }) => values)]);
  const shown = pointed === undefined ? timesMs.length - 1 : first + pointed;
  const hasLine = series.some(({ values }) => values.some((value, index) => value !== null && (values[index - 1] ?? null) !== null));
  return (
    <figure class="chart" aria-label={label}>
      <figcaption>
        {series.map(({ label, values }, index) => {
          const value = values[shown] ?? null;
          return (
            <span key={label} class={`legend series-${index}`}>
              {label} <b>{value === null ? UNKNOWN : `${isPartial?.[shown] ? "≥ " : ""}${format(value)}`}</b>
            </span>
          );
        })}
        {pointed !== undefined && <span class="chart-time">{formatTime(timesMs[first + pointed]).slice(11)}</span>}
      </figcaption>
      <div ref={holder} class={hasLine ? "plot" : "plot blank"} style={{ height: `${height}px` }} />
      {!hasLine && <p class="chart-note">No measurements yet</p>}
      {hasLine && isPartial?.includes(true, first) && <p class="small muted">{props.partialNote ?? FORGOTTEN}</p>}
    </figure>
  );
}
