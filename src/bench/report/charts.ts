/**
 * Draws the report's charts over time as inline SVG. Only the data lines are stretched to the page's width. The labels are positioned in
 * percent instead, so they keep their font size on a phone. Each measurement is drawn as a horizontal line across its interval. An interval
 * without records leaves a gap.
 */
import type { BenchResult, TimelinePoint } from "../bench-result.ts";
import type { RunEvent } from "../cluster/run-events.ts";
import { showLatency, showNumber, showRunTime } from "../result-words.ts";
import { Html, html } from "./html.ts";

const [WIDTH, HEIGHT] = [1_000, 170];
const MAX_TIME_TICKS = 5;
const TIME_STEPS_S = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200, 86_400];
/** Events that are closer together than this fraction of the chart's width share one label. */
const LABEL_SHARE = 0.1;

interface Series {
  readonly name: string;
  /** The series' class in the style sheet. */
  readonly color: "first" | "second" | "third";
  read(point: TimelinePoint): number | undefined;
}

interface Scale {
  readonly ticks: readonly number[];
  /** Converts a value to its height in the chart, from 0 at the bottom to 1 at the top. */
  toShare(value: number): number;
  show(tick: number): string;
}

const round = (value: number): number => Math.round(value * 100) / 100;

function makeLinearScale(most: number, show: Scale["show"]): Scale {
  const power = 10 ** Math.floor(Math.log10(most / 4));
  const step = [1, 2, 2.5, 5, 10].map((factor) => factor * power).find((each) => 4 * each >= most) ?? 10 * power;
  const count = Math.ceil(most / step);
  return { ticks: Array.from({ length: count + 1 }, (_, at) => at * step), toShare: (value) => value / (count * step), show };
}

/** Creates a logarithmic axis for latencies. It has a tick at each power of ten, and starts at 0.1 ms at the lowest. */
function makeLatencyScale(values: readonly number[]): Scale {
  const low = Math.floor(Math.log10(Math.max(0.1, Math.min(...values, 1_000))));
  const high = Math.max(low + 1, Math.ceil(Math.log10(Math.max(...values, 1))));
  return {
    ticks: Array.from({ length: high - low + 1 }, (_, at) => 10 ** (low + at)),
    toShare: (ms) => Math.max(0, (Math.log10(ms) - low) / (high - low)),
    show: (ms) => (ms < 1_000 ? `${showNumber(ms)} ms` : `${showNumber(ms / 1_000)} s`),
  };
}

function listTimeTicks(endMs: number): { readonly atMs: number; readonly label: string }[] {
  const least = endMs / 1_000 / MAX_TIME_TICKS;
  const stepS = TIME_STEPS_S.find((each) => each >= least) ?? Math.ceil(least / 86_400) * 86_400;
  return Array.from({ length: Math.floor(endMs / 1_000 / stepS) + 1 }, (_, at) => ({
    atMs: at * stepS * 1_000,
    label: stepS >= 3_600 ? `${(at * stepS) / 3_600} h` : showRunTime(at * stepS * 1_000),
  }));
}

function toPath(points: readonly TimelinePoint[], { read }: Series, { toShare }: Scale, endMs: number): Html {
  const toX = (ms: number): number => round((WIDTH * ms) / endMs);
  let isJoined = false;
  const steps = points.map((point) => {
    const [value, wasJoined] = [read(point), isJoined];
    isJoined = value !== undefined;
    if (value === undefined) return "";
    const y = round(HEIGHT * (1 - toShare(value)));
    return `${wasJoined ? `V${y}` : `M${toX(point.startMs)} ${y}`}H${toX(point.startMs + point.lengthMs)}`;
  });
  return new Html(steps.join(""));
}

/** Draws the stalls and the cluster's events, which appear in every chart. Each event is labelled with its number in the report's list. */
function renderMarks({ stalls }: BenchResult, events: readonly RunEvent[], endMs: number): Html {
  const toShare = (ms: number): number => Math.min(1, Math.max(0, ms / endMs));
  const toPercent = (ms: number): string => `${round(100 * toShare(ms))}%`;
  const shades = stalls.map(
    ({ startMs, lengthMs }) =>
      html`<rect class="stall" x="${toPercent(startMs)}" width="${toPercent(Math.max(lengthMs, endMs / 2_000))}" height="${HEIGHT}"><title>Stall of ${showLatency(lengthMs)} at ${showRunTime(startMs)}</title></rect>`,
  );
  const labels: { atMs: number; first: number; last: number }[] = [];
  const lines = events.map(({ atMs, message }, at) => {
    const label = labels.at(-1);
    if (label !== undefined && toShare(atMs) - toShare(label.atMs) < LABEL_SHARE) label.last = at + 1;
    else labels.push({ atMs, first: at + 1, last: at + 1 });
    return html`<line class="event" x1="${toPercent(atMs)}" x2="${toPercent(atMs)}" y1="-4" y2="${HEIGHT}"><title>${message}</title></line>`;
  });
  const texts = labels.map(
    ({ atMs, first, last }) =>
      html`<text class="event" x="${toPercent(atMs)}" y="-8" text-anchor="middle">${first === last ? first : `${first}–${last}`}</text>`,
  );
  return html`${shades}${lines}${texts}`;
}

export function renderCharts(result: BenchResult, events: readonly RunEvent[]): Html {
  const { timeline, load } = result;
  const endMs = Math.max(1, ...timeline.map(({ startMs, lengthMs }) => startMs + lengthMs));
  const marks = renderMarks(result, events, endMs);
  const times = listTimeTicks(endMs).map(
    ({ atMs, label }) => html`<text x="${round((100 * atMs) / endMs)}%" y="${HEIGHT + 18}" text-anchor="middle">${label}</text>`,
  );
  const renderChart = (title: string, points: readonly TimelinePoint[], series: readonly Series[], scale: Scale): Html => {
    const grid = scale.ticks.map((tick) => {
      const y = round(HEIGHT * (1 - scale.toShare(tick)));
      return html`<line class="grid" x2="100%" y1="${y}" y2="${y}"/><text x="-6" y="${y + 4}" text-anchor="end">${scale.show(tick)}</text>`;
    });
    const paths = series.map((each) => html`<path class="${each.color}" d="${toPath(points, each, scale, endMs)}"/>`).reverse();
    const keys = series.length > 1 && series.map(({ name, color }) => html` <span class="key ${color}">${name}</span>`);
    return html`<figure><figcaption><b>${title}</b>${keys}</figcaption><div class="plot">
<svg role="img" aria-label="${title}, over time" width="100%" height="${HEIGHT}">${grid}${times}${marks}
<svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none">${paths}</svg></svg></div></figure>\n`;
  };
  const listValues = (points: readonly TimelinePoint[], series: readonly Series[]): number[] =>
    points.flatMap((point) => series.flatMap(({ read }) => read(point) ?? []));

  // The last interval can be only a few milliseconds long, which is too short to compute a rate. It is then left out.
  const whole = timeline.filter(({ lengthMs }, at) => lengthMs >= (at === 0 ? 1 : 500));
  const rates: Series[] = [{ name: "acknowledged", color: "first", read: (point) => (1_000 * point.acknowledged) / point.lengthMs }];
  if (load.groups > 0)
    rates.push({ name: "read by each group", color: "second", read: (point) => (1_000 * point.delivered) / point.lengthMs / load.groups });
  const showCount = (count: number): string => count.toLocaleString("en", { notation: "compact", maximumFractionDigits: 2 });
  const listLatencies = (kind: "acknowledgementMs" | "deliveryMs"): Series[] => [
    { name: "p50", color: "first", read: (point) => point[kind]?.p50 },
    { name: "p99", color: "second", read: (point) => point[kind]?.p99 },
    { name: "max", color: "third", read: (point) => point[kind]?.max },
  ];
  const [acknowledgements, deliveries] = [listLatencies("acknowledgementMs"), listLatencies("deliveryMs")];
  const latencyScale = makeLatencyScale(listValues(timeline, [...acknowledgements, ...deliveries]));
  const busy: Series = { name: "busy", color: "first", read: ({ busyShare }) => 100 * busyShare };
  const percentScale = makeLinearScale(100, (percent) => `${percent} %`);
  return html`<div class="charts">${[
    renderChart("Records a second", whole, rates, makeLinearScale(Math.max(1, ...listValues(whole, rates)), showCount)),
    renderChart("Acknowledgement", timeline, acknowledgements, latencyScale),
    load.groups > 0 && renderChart("Delivery", timeline, deliveries, latencyScale),
    renderChart("The bench's own busy share, of one core", whole, [busy], percentScale),
  ]}</div>`;
}
