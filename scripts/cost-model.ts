/**
 * Prints the table of docs/cost.md: what a month costs with each kind of WAL, and with Kafka. The arithmetic is in `lib/monthly-cost.ts`.
 *
 *   bun scripts/cost-model.ts [--rates 1,10,100,1000,10000] (MB/s) [--INPUT NUMBER]...
 *   bun scripts/cost-model.ts --inputs        lists the inputs with their defaults
 */
import { parseArgs } from "node:util";
import {
  type Clients,
  DEFAULT_INPUTS,
  EXPRESS_MIRROR,
  getDollars,
  getExpressBreakEven,
  getKafkaUsage,
  getWeirUsage,
  INPUTS,
  type Inputs,
  type Usage,
  WAL_KINDS,
} from "./lib/monthly-cost.ts";
import { runMain, ScriptFailure } from "./lib/process.ts";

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
const ABOVE_ZERO = new Set(["rates", "machine-cores", "machine-network"]);

const formatRow = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
const formatWhole = (value: number): string => Math.round(value).toLocaleString("en-US");

function formatTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map(() => "---"), ...rows].map(formatRow).join("\n");
}

function listRows(mbPerSecond: number, inputs: Inputs): string[][] {
  const systems: (readonly [string, Usage])[] = [
    ...Object.entries(KINDS).map(([name, wal]) => [`Weir, ${name}`, getWeirUsage(wal, mbPerSecond, inputs)] as const),
    ...LOCAL_ROWS.map(([name, clients]) => [`Weir, ${name}, ${clients}`, getWeirUsage(KINDS[name], mbPerSecond, inputs, clients)] as const),
    ["Kafka", getKafkaUsage(false, mbPerSecond, inputs)],
    ["Kafka, tiered storage", getKafkaUsage(true, mbPerSecond, inputs)],
    ["Kafka, tiered storage, rack-aware", getKafkaUsage(true, mbPerSecond, inputs, true)],
  ];
  const rate = mbPerSecond < 1000 ? `${mbPerSecond} MB/s` : `${mbPerSecond / 1000} GB/s`;
  return systems.map(([name, usage], index) => {
    const { machines, volumes, bucket, requests, traffic } = getDollars(usage, inputs);
    const parts = [machines, volumes, bucket, requests, traffic];
    const total = parts.reduce((sum, part) => sum + part);
    return [index === 0 ? `**${rate}**` : "", name, ...[usage.machines, ...parts, total].map(formatWhole)];
  });
}

function parseNumber(name: string, text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (ABOVE_ZERO.has(name) ? value > 0 : value >= 0) return value;
  throw new ScriptFailure(`--${name} needs a number ${ABOVE_ZERO.has(name) ? "above 0" : "of at least 0"}, not ${JSON.stringify(text)}`);
}

/** What the program prints for these arguments. */
export function renderCostModel(args: readonly string[]): string {
  const numbers = Object.fromEntries(["rates", ...Object.keys(INPUTS)].map((name) => [name, { type: "string" } as const]));
  const values: Record<string, unknown> = parseArgs({ args: [...args], options: { ...numbers, inputs: { type: "boolean" } } }).values;
  if (values.inputs === true) {
    const rows = Object.entries(INPUTS).map(([name, { value, about }]) => [`\`--${name}\``, `${value}`, about]);
    return formatTable(["Input", "Default", "Meaning"], rows);
  }
  const given = Object.keys(INPUTS).flatMap((name) => (name in values ? [[name, parseNumber(name, `${values[name]}`)]] : []));
  const inputs: Inputs = { ...DEFAULT_INPUTS, ...Object.fromEntries(given) };
  const rates = `${values.rates ?? DEFAULT_RATES}`.split(",").map((text) => parseNumber("rates", text));
  const header = ["Produced", "System", "Machines", "Machines, $", "Volumes, $", "Bucket, $", "Requests, $", "Traffic, $", "Total, $"];
  const rows = rates.flatMap((rate) => listRows(rate, inputs));
  const breakEven = getExpressBreakEven(inputs);
  const from = Number.isFinite(breakEven) ? `from ${breakEven.toFixed(1)} MB/s on a broker` : "at no rate";
  return `${formatTable(header, rows)}\n\n\`express:\` costs less than \`peer:\` ${from}.`;
}

function main(): number {
  console.log(renderCostModel(process.argv.slice(2)));
  return 0;
}

if (import.meta.main) await runMain(main);
