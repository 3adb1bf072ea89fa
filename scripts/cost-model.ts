/**
 * Prints the table of docs/cost.md: what a month costs with each kind of WAL, and with Kafka. The arithmetic is in `lib/monthly-cost.ts`.
 *
 *   bun scripts/cost-model.ts [--rates 1,10,100,1000,10000] (MB/s) [--INPUT NUMBER]...
 *   bun scripts/cost-model.ts --short         only `auto:` without parcels, and Kafka with tiered storage
 *   bun scripts/cost-model.ts --summary       the totals for several kinds of clients
 *   bun scripts/cost-model.ts --chart > docs/images/cost.svg
 *   bun scripts/cost-model.ts --inputs        lists the inputs with their defaults
 */
import { parseArgs } from "node:util";
import { type Comparison, drawChart, LOADS, listComparisons, listKafkaRanges } from "./lib/cost-chart.ts";
import {
  chooseKafka,
  chooseMachines,
  DEFAULT_INPUTS,
  EXPRESS_MIRROR,
  getAutoUsage,
  getExpressBreakEven,
  getKafkaUsage,
  getRecommendedUsage,
  getWeirUsage,
  INPUTS,
  type Inputs,
  MACHINE_TYPES,
  type MachineType,
  type Usage,
  WAL_KINDS,
} from "./lib/monthly-cost.ts";
import { runMain, ScriptFailure } from "./lib/process.ts";
import type { Clients } from "./lib/zone-traffic.ts";

const DEFAULT_RATES = "1,10,100,1000,10000";
const KINDS = { ...WAL_KINDS, "mirror with `express:`": EXPRESS_MIRROR };
/** The kinds that are also shown with clients that stay in their zone. */
const LOCAL_ROWS: readonly (readonly [keyof typeof KINDS, Clients])[] = [
  ["device alone", "relayed"],
  ["`s3:`", "relayed"],
  ["mirror with `express:`", "relayed"],
  ["mirror with `peer:`", "rack-aware"],
  ["`s3:`", "rack-aware"],
  ["mirror with `express:`", "rack-aware"],
];
/** The model divides by these. */
const ABOVE_ZERO = new Set([
  ...["rates", "machine-cores", "brokers-per-machine", "machine-network", "optimized-network"],
  ...["batch-kb", "batch-ratio", "stream-ratio", "stored-ratio", "express-wal-ms", "express-parcel-ms"],
]);

const LARGER_BATCHES = { "batch-kb": 16, "batch-ratio": 4 };
const AVRO = { "batch-ratio": 1.45, "stream-ratio": 2.3, "stored-ratio": 2.3 };
const SUMMARY_ROWS: readonly (readonly [title: string, inputs: Partial<Inputs>])[] = [
  ["1 kB, not compressed", { "fan-out": 1 }],
  ["1 kB, not compressed", { "fan-out": 3 }],
  ["1 kB of Avro, not compressed", { ...AVRO, "fan-out": 3 }],
  ["1 kB, compressed by producers", { "fan-out": 1, "producers-compress": 1 }],
  ["1 kB, compressed by producers", { "fan-out": 3, "producers-compress": 1 }],
  ["16 kB, compressed by producers", { ...LARGER_BATCHES, "fan-out": 1, "producers-compress": 1 }],
  ["16 kB, compressed by producers", { ...LARGER_BATCHES, "fan-out": 3, "producers-compress": 1 }],
];

const formatRow = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
const formatWhole = (value: number): string => Math.round(value).toLocaleString("en-US");
const formatRate = (mbPerSecond: number): string => (mbPerSecond < 1000 ? `${mbPerSecond} MB/s` : `${mbPerSecond / 1000} GB/s`);

function formatTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map(() => "---"), ...rows].map(formatRow).join("\n");
}

type System = readonly [name: string, getUsage: (mbPerSecond: number, inputs: Inputs) => Usage];

const SYSTEMS: readonly System[] = [
  ["Weir, the recommended set-up", getRecommendedUsage],
  ["Weir, mirror with `auto:`, relayed", (rate, inputs) => getAutoUsage(rate, inputs, "relayed")],
  ["Weir, mirror with `auto:`", (rate, inputs) => getAutoUsage(rate, inputs)],
  ["Weir, mirror with `auto:`, rack-aware", (rate, inputs) => getAutoUsage(rate, inputs, "rack-aware")],
  ...Object.entries(KINDS).map(([name, wal]): System => [`Weir, ${name}`, (rate, inputs) => getWeirUsage(wal, rate, inputs)]),
  ...LOCAL_ROWS.map(
    ([name, clients]): System => [`Weir, ${name}, ${clients}`, (rate, inputs) => getWeirUsage(KINDS[name], rate, inputs, clients)],
  ),
  ["Kafka", (rate, inputs) => getKafkaUsage({}, rate, inputs)],
  ["Kafka, tiered storage", (rate, inputs) => getKafkaUsage({ isTiered: true }, rate, inputs)],
  ["Kafka, tiered storage, `compression.type`", (rate, inputs) => getKafkaUsage({ isTiered: true, compressesTopic: true }, rate, inputs)],
  ["Kafka, tiered storage, rack-aware", (rate, inputs) => getKafkaUsage({ isTiered: true, hasRackAwareProducers: true }, rate, inputs)],
];

function listRows(systems: readonly System[], mbPerSecond: number, inputs: Inputs, types: readonly MachineType[]): string[][] {
  return systems.map(([name, getUsage], index) => {
    const { type, usage, dollars, totalDollars } = chooseMachines((ofType) => getUsage(mbPerSecond, ofType), inputs, types);
    const { machines, volumes, bucket, requests, traffic } = dollars;
    const figures = [usage.machines, machines, volumes, bucket, requests, traffic, totalDollars];
    return [index === 0 ? `**${formatRate(mbPerSecond)}**` : "", name, ...figures.map(formatWhole), type];
  });
}

/**
 * Each cell has the totals of Weir's recommended set-up and of Kafka. Kafka's is bold if it is lower. Weir's total with zone buckets and
 * parcels follows in brackets, if they save a twentieth.
 */
function renderSummary(rates: readonly number[], inputs: Inputs, types: readonly MachineType[]): string {
  const rows = SUMMARY_ROWS.map(([title, ofRow]) => {
    const rowInputs = { ...inputs, "batch-kb": 1, "producers-compress": 0, ...ofRow };
    const cells = rates.map((rate) => {
      const weir = chooseMachines((each) => getRecommendedUsage(rate, each), rowInputs, types).totalDollars;
      const withParcels = chooseMachines((each) => getAutoUsage(rate, each, "relayed"), rowInputs, types).totalDollars;
      const kafka = chooseKafka(rate, rowInputs, types).totalDollars;
      const parcels = withParcels < 0.95 * weir ? ` (${formatWhole(withParcels)})` : "";
      return `${formatWhole(weir)}${parcels} / ${kafka < weir ? `**${formatWhole(kafka)}**` : formatWhole(kafka)}`;
    });
    return [title, `${rowInputs["fan-out"]}`, ...cells];
  });
  return formatTable(["Batches", "Groups", ...rates.map(formatRate)], rows);
}

/** A user's own machine is not compared with a default, whose price is from another list. */
function listTypes(givenNames: readonly string[]): readonly MachineType[] {
  const isGiven = (prefix: string): boolean => givenNames.some((name) => name.startsWith(prefix));
  return isGiven("machine-") && !isGiven("optimized-") ? ["ordinary"] : MACHINE_TYPES;
}

function describeKafkaRanges(comparison: Comparison): string {
  const [show, ranges] = [(rate: number): number => Number(rate.toPrecision(2)), listKafkaRanges(comparison)];
  const isEveryLoad = ranges[0]?.[0] === LOADS.least && ranges[0][1] === LOADS.most;
  const parts = ranges.map(([from, to]) => `${from === LOADS.least ? "up to" : `from ${show(from)} to`} ${show(to)} MB/s`);
  const loads = isEveryLoad ? "at every load" : parts.join(" and ") || "at no load";
  return `${comparison.title}, Kafka with tiered storage costs less than \`auto:\` ${loads}.`;
}

function parseNumber(name: string, text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (ABOVE_ZERO.has(name) ? value > 0 : value >= 0) return value;
  throw new ScriptFailure(`--${name} needs a number ${ABOVE_ZERO.has(name) ? "above 0" : "of at least 0"}, not ${JSON.stringify(text)}`);
}

/** What the program prints for these arguments. */
export function renderCostModel(args: readonly string[]): string {
  const numbers = Object.fromEntries(["rates", ...Object.keys(INPUTS)].map((name) => [name, { type: "string" } as const]));
  const flags = Object.fromEntries(["inputs", "short", "summary", "chart"].map((name) => [name, { type: "boolean" } as const]));
  const options = { ...numbers, ...flags };
  const values: Record<string, unknown> = parseArgs({ args: [...args], options }).values;
  if (values.inputs === true) {
    const rows = Object.entries(INPUTS).map(([name, { value, about }]) => [`\`--${name}\``, `${value}`, about]);
    return formatTable(["Input", "Default", "Meaning"], rows);
  }
  const given = Object.keys(INPUTS).flatMap((name) => (name in values ? [[name, parseNumber(name, `${values[name]}`)]] : []));
  const inputs: Inputs = { ...DEFAULT_INPUTS, ...Object.fromEntries(given) };
  const types = listTypes(Object.keys(values));
  const comparisons = listComparisons(inputs, types);
  if (values.chart === true) return drawChart(comparisons).trimEnd();
  const rates = `${values.rates ?? DEFAULT_RATES}`.split(",").map((text) => parseNumber("rates", text));
  if (values.summary === true) return renderSummary(rates, inputs, types);
  const dollars = ["Machines", "Volumes", "Bucket", "Requests", "Traffic", "Total"].map((part) => `${part}, $`);
  const header = ["Produced", "System", "Machines", ...dollars, "Machine type"];
  const systems = SYSTEMS.filter(([name]) => values.short !== true || /recommended|`auto:`(?!, relayed)|tiered/.test(name));
  const rows = rates.flatMap((rate) => listRows(systems, rate, inputs, types));
  const breakEven = getExpressBreakEven(inputs);
  const express = Number.isFinite(breakEven)
    ? `\`express:\` costs less than \`peer:\` from ${breakEven.toFixed(1)} MB/s on a broker.`
    : "`peer:` costs less than `express:` at every load.";
  const sentences = [...comparisons.map(describeKafkaRanges), express];
  return `${formatTable(header, rows)}\n\n${sentences.join("\n")}`;
}

function main(): number {
  console.log(renderCostModel(process.argv.slice(2)));
  return 0;
}

if (import.meta.main) await runMain(main);
