/** From runs to a summary, and from that to Markdown. Compared is within a pair; what is shown is the median over the pairs and how far they lay apart. */
import type { Comparison, Participant, Row, Run, Target } from "./row.ts";
import { formatNumber, formatSpread, type Spread, summarize } from "./statistics.ts";

/** What a figure's name says at the head of a column. */
const TITLES: Readonly<Record<string, string>> = {
  megabytesPerSecond: "MB/s",
  cpuSecondsPerGigabyte: "server CPU s/GB",
  cpuMicrosecondsPerBatch: "server CPU µs a batch",
  batchesPerSecond: "batches/s",
  fetchesPerSecond: "fetches/s",
  storedShare: "bucket bytes per byte",
  storeReadShare: "bucket bytes read per byte",
  loadCores: "cores of the load",
  loadCpuSecondsPerGigabyte: "load CPU s/GB",
  peakResidentMebibytes: "peak RSS MiB",
  residentMebibytes: "RSS MiB",
  ackP50Ms: "ack p50 ms",
  ackP99Ms: "ack p99 ms",
  ackP999Ms: "ack p99.9 ms",
  arrivalP99Ms: "arrival p99 ms",
  latestSendMs: "latest send ms",
  achievedRate: "records/s",
  transactionsPerSecond: "transactions/s",
  commitP50Ms: "commit p50 ms",
  commitP99Ms: "commit p99 ms",
  cpuMillisecondsPerTransaction: "server CPU ms a transaction",
  drainedPerSecond: "backlog: records/s",
  drainCpuMicrosecondsPerRecord: "backlog: server CPU µs a record",
  deliveryP50Ms: "delivery p50 ms",
  deliveryP99Ms: "delivery p99 ms",
  cpuMicrosecondsPerRecord: "server CPU µs a record",
  repeatedRecords: "repeated records",
  otherCores: "other cores",
  diskReadShare: "disk bytes read per byte",
  cpuPercentOfCore: "CPU % of a core",
  storeRequestsPerMinute: "store requests a minute",
  readyMs: "ready after ms",
  spawnToReadyzMs: "spawn to /readyz ms",
  cpuSeconds: "CPU s",
  createMs: "created after ms",
  allLedMs: "all led after ms",
};

export interface ComparisonSummary {
  readonly text: string;
  readonly figure: string;
  readonly kind: Comparison["kind"];
  readonly of: Participant;
  readonly to: Participant;
  readonly spread: Spread;
  readonly target: Comparison["target"];
  /** By the median; undefined without a target. */
  readonly holds: boolean | undefined;
}

export interface RowSummary {
  readonly id: string;
  readonly title: string;
  readonly figures: Readonly<Partial<Record<Participant, Readonly<Record<string, Spread>>>>>;
  readonly comparisons: readonly ComparisonSummary[];
  readonly bounds: readonly { readonly text: string; readonly figure: string; readonly atMost: number; readonly holds: boolean }[];
}

const titleOf = (figure: string): string => TITLES[figure] ?? figure;

export function summarizeRow(row: Row, runs: readonly Run[]): RowSummary {
  const own = runs.filter((run) => run.row === row.id);
  const participants = [...new Set(own.map(({ participant }) => participant))];
  const figures: Partial<Record<Participant, Record<string, Spread>>> = {};
  for (const participant of participants) {
    const spreads: Record<string, Spread> = {};
    for (const figure of row.figures) {
      const values = own.filter((run) => run.participant === participant).map((run) => run.figures[figure]);
      const spread = summarize(values.filter((value) => value !== undefined));
      if (spread !== undefined) spreads[figure] = spread;
    }
    figures[participant] = spreads;
  }
  const bounds = (row.bounds ?? []).flatMap(({ figure, atMost }) => {
    const spread = figures.weir?.[figure];
    if (spread === undefined) return [];
    const holds = spread.median <= atMost;
    return [
      { text: `${titleOf(figure)}: ${formatSpread(spread)}; asked for: at most ${atMost}: ${verdict(holds)}`, figure, atMost, holds },
    ];
  });
  return { id: row.id, title: row.title, figures, comparisons: row.comparisons.flatMap((each) => compare(each, own)), bounds };
}

/** Nothing when no pair has both. */
function compare(comparison: Comparison, runs: readonly Run[]): readonly ComparisonSummary[] {
  const { figure, kind, of = "weir", to, target, note } = comparison;
  const figureOf = (participant: Participant, pair: number): number | undefined =>
    runs.find((run) => run.participant === participant && run.pair === pair)?.figures[figure];
  const values: number[] = [];
  for (const pair of new Set(runs.map((run) => run.pair))) {
    const ours = figureOf(of, pair);
    const theirs = figureOf(to, pair);
    if (ours !== undefined && theirs !== undefined) values.push(kind === "ratio" ? ours / theirs : ours - theirs);
  }
  const spread = summarize(values);
  if (spread === undefined) return [];
  const holds = target === undefined ? undefined : "atLeast" in target ? spread.median >= target.atLeast : spread.median <= target.atMost;
  const asked = target === undefined ? "" : `; asked for: ${renderTarget(target)}: ${verdict(holds === true)}`;
  const text = `${titleOf(figure)}, ${nameOf({ of, kind, to })}: ${formatSpread(spread)}${asked}${note === undefined ? "" : ` (${note})`}`;
  return [{ text, figure, kind, of, to, spread, target, holds }];
}

const nameOf = ({ of, kind, to }: Pick<ComparisonSummary, "of" | "kind" | "to">): string => `${of} ${kind === "ratio" ? "/" : "-"} ${to}`;

const cells = (values: readonly string[]): string => `| ${values.join(" | ")} |\n`;

const verdict = (holds: boolean): string => (holds ? "holds" : "does not hold");

function renderTarget(target: Target): string {
  return "atLeast" in target ? `at least ${formatNumber(target.atLeast)}` : `at most ${formatNumber(target.atMost)}`;
}

export function renderRow(row: Row, summary: RowSummary): string {
  const participants = Object.entries(summary.figures);
  const shown = row.figures.filter((figure) => participants.some(([, spreads]) => spreads[figure] !== undefined));
  let text = `### ${summary.title}\n\n`;
  text += cells(["", ...shown.map(titleOf)]);
  text += cells(["---", ...shown.map(() => "---")]);
  for (const [name, spreads] of participants) text += cells([name, ...shown.map((figure) => formatSpread(spreads[figure]))]);
  const lines = [...summary.comparisons, ...summary.bounds].map((each) => `- ${each.text}\n`);
  return `${text}${lines.length === 0 ? "" : "\n"}${lines.join("")}`;
}

type Measured = readonly (readonly [Row, RowSummary])[];

/** One table for each set of rows, with a line for each figure that is compared. */
export function renderSets(rows: Measured): string {
  const sets = Map.groupBy(rows, ([row]) => row.set);
  return [...sets].flatMap(([set, own]) => (set === undefined ? [] : [`### Set ${set}\n\n${renderSet(own)}`])).join("\n");
}

function renderSet(rows: Measured): string {
  const summaries = rows.map(([, summary]) => summary);
  const participants = [...new Set(summaries.flatMap(({ figures }) => Object.keys(figures) as Participant[]))];
  const ratios = [...new Set(summaries.flatMap(({ comparisons }) => comparisons.map(nameOf)))];
  const stored = summaries.some(({ figures }) => figures.weir?.storedShare !== undefined) ? ["storedShare"] : [];
  const head = ["Load", "Figure", ...participants, ...ratios, ...stored.map((figure) => `weir: ${titleOf(figure)}`)];
  const lines = rows.flatMap(([row, { figures, comparisons }]) => {
    const median = (participant: Participant, figure: string): string => {
      const spread = figures[participant]?.[figure];
      return spread === undefined ? "-" : formatNumber(spread.median);
    };
    return [...new Set(row.comparisons.map(({ figure }) => figure))].map((figure, index) => [
      index === 0 ? row.title : "",
      titleOf(figure),
      ...participants.map((participant) => median(participant, figure)),
      ...ratios.map((name) => renderRatio(comparisons.find((each) => each.figure === figure && nameOf(each) === name))),
      ...stored.map((each) => (index === 0 ? median("weir", each) : "")),
    ]);
  });
  return [head, head.map(() => "---"), ...lines].map(cells).join("");
}

function renderRatio(comparison: ComparisonSummary | undefined): string {
  if (comparison?.target === undefined) return formatSpread(comparison?.spread);
  return `${formatSpread(comparison.spread)}; goal ${renderTarget(comparison.target)}: ${comparison.holds === true ? "met" : "missed"}`;
}

export function renderReport(environment: Readonly<Record<string, string>>, rows: Measured): string {
  const facts = Object.entries(environment).map(([name, value]) => `- ${name}: ${value}\n`);
  const parts = [facts.join(""), renderSets(rows), ...rows.map(([row, summary]) => renderRow(row, summary))];
  return parts.filter((part) => part !== "").join("\n");
}
