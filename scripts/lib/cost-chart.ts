/** Draws what Weir and Kafka cost at each load, as SVG. It is docs/images/cost.svg. */
import { chooseKafka, chooseMachines, getAutoUsage, type Inputs, type MachineType } from "./monthly-cost.ts";
import type { Clients } from "./zone-traffic.ts";

/** In MB/s. */
export const LOADS = { least: 0.1, most: 10_000 };
const DOLLARS = { least: 100, most: 10_000_000 };
const STEPS = 500;
const PANEL = { width: 330, height: 230, left: 78, gap: 40, top: 62 };
const COLORS = { weir: "#0b6bcb", kafka: "#c2410c", text: "#1f2328", grid: "#d8dee4" };

export interface Comparison {
  readonly title: string;
  /** Dollars a month at so many MB/s. */
  weir(mbPerSecond: number): number;
  kafka(mbPerSecond: number): number;
}

/** Producers have keys, and Weir has `auto:` without parcels. Kafka has tiered storage, and its consumers fetch from the replica in their zone. */
export function listComparisons(inputs: Inputs, types?: readonly MachineType[]): readonly Comparison[] {
  const compare = (title: string, clients: Clients): Comparison => ({
    title,
    weir: (rate) => chooseMachines((each) => getAutoUsage(rate, each, clients, false), inputs, types).totalDollars,
    kafka: (rate) => chooseKafka(rate, inputs, types).totalDollars,
  });
  return [compare("With relays", "relayed"), compare("Without relays", "anywhere")];
}

/** Evenly spaced on the logarithmic axis. */
export const RATES = Array.from({ length: STEPS + 1 }, (_, step) => LOADS.least * (LOADS.most / LOADS.least) ** (step / STEPS));

/** The ranges of load, in MB/s, in which Kafka costs less. */
export function listKafkaRanges({ weir, kafka }: Comparison): readonly (readonly [from: number, to: number])[] {
  const ranges: [number, number][] = [];
  for (const [step, rate] of RATES.entries()) {
    if (kafka(rate) >= weir(rate)) continue;
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === RATES[step - 1]) last[1] = rate;
    else ranges.push([rate, rate]);
  }
  return ranges;
}

export function drawChart(comparisons: readonly Comparison[]): string {
  const [width, height] = [PANEL.left + comparisons.length * (PANEL.width + PANEL.gap), PANEL.top + PANEL.height + 50];
  const legend = (x: number, color: string, name: string): string =>
    `<path d="M${x} 16h24" stroke="${color}" stroke-width="3"/>${drawText(x + 30, 20, name, "start")}`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" font-family="sans-serif" font-size="12" fill="${COLORS.text}">`,
    "<title>Dollars a month for Weir and for Kafka with tiered storage, from 0.1 MB/s to 10 GB/s</title>",
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    drawText(8, 20, "Dollars a month", "start"),
    legend(250, COLORS.weir, "Weir with auto:"),
    legend(410, COLORS.kafka, "Kafka with tiered storage"),
    ...comparisons.flatMap(drawPanel),
    "</svg>\n",
  ].join("\n");
}

function drawPanel({ title, weir, kafka }: Comparison, index: number): string[] {
  const [left, bottom] = [PANEL.left + index * (PANEL.width + PANEL.gap), PANEL.top + PANEL.height];
  const toX = (rate: number): number => left + PANEL.width * findShare(rate, LOADS);
  const toY = (dollars: number): number => bottom - PANEL.height * findShare(dollars, DOLLARS);
  const drawLine = (getDollars: (rate: number) => number, color: string): string => {
    const points = RATES.filter((_, step) => step % 5 === 0).map((rate) => `${toX(rate).toFixed(1)},${toY(getDollars(rate)).toFixed(1)}`);
    return `<polyline fill="none" stroke="${color}" stroke-width="2.5" points="${points.join(" ")}"/>`;
  };
  const drawGrid = (path: string): string => `<path d="${path}" stroke="${COLORS.grid}"/>`;
  return [
    drawText(left + PANEL.width / 2, PANEL.top - 12, title, "middle"),
    ...listPowers(LOADS).flatMap((rate) => [
      drawGrid(`M${toX(rate).toFixed(1)} ${PANEL.top}v${PANEL.height}`),
      drawText(toX(rate), bottom + 16, rate.toLocaleString("en-US"), "middle"),
    ]),
    ...listPowers(DOLLARS).flatMap((dollars) => [
      drawGrid(`M${left} ${toY(dollars).toFixed(1)}h${PANEL.width}`),
      ...(index === 0 ? [drawText(left - 6, toY(dollars) + 4, dollars.toLocaleString("en-US"), "end")] : []),
    ]),
    drawText(left + PANEL.width / 2, bottom + 38, "Produced MB/s", "middle"),
    drawLine(kafka, COLORS.kafka),
    drawLine(weir, COLORS.weir),
  ];
}

const drawText = (x: number, y: number, text: string, anchor: string): string =>
  `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" text-anchor="${anchor}">${text}</text>`;
const findShare = (value: number, { least, most }: typeof LOADS): number => Math.log(value / least) / Math.log(most / least);
const listPowers = ({ least, most }: typeof LOADS): number[] =>
  Array.from({ length: Math.round(Math.log10(most / least)) + 1 }, (_, power) => least * 10 ** power);
