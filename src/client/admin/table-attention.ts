/** Reports Iceberg tables that have stopped, are behind, or have missed records. */
import { showElapsed } from "../../base/text/elapsed.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { tryInTime } from "./ask-brokers.ts";
import type { Attention } from "./attention.ts";
import { listTables } from "./tables.ts";

/** The maximum number of tables that are listed for each kind of problem. The others are only counted. */
const SHOWN = 3;
/**
 * The lag from which an Iceberg table that is behind its topic causes a warning. A shorter lag only causes a note, because a new table
 * starts with a lag.
 */
const LONG_LAG_MS = 15 * 60_000;
const RECENT_GAP_MS = 86_400_000;

const KINDS = {
  "table-stopped": "stopped tables",
  "table-gap": "tables that lack deleted records",
  "table-behind": "tables that are behind",
} as const;

type Finding = Attention & { readonly code: keyof typeof KINDS };

export async function readTableAttention(kafka: KafkaClient): Promise<Attention[]> {
  const { clock } = kafka.options;
  const answer = await tryInTime(clock, listTables(kafka, { isForHealth: true }));
  if (answer !== undefined) return judgeTables(answer.tables, clock.wallMs());
  return [
    { severity: "info", code: "tables-unchecked", message: "Tables were not checked.", remedy: "Run: weir table list", broker: null },
  ];
}

export function judgeTables(tables: readonly TableFields[], nowMs: number): Attention[] {
  const findings = tables.toSorted((left, right) => (right.lagMs ?? 0) - (left.lagMs ?? 0)).flatMap((table) => judgeTable(table, nowMs));
  return Object.entries(KINDS).flatMap(([code, what]): Attention[] => {
    const all = findings.filter((finding) => finding.code === code);
    const [first, ...rest] = all.slice(SHOWN);
    if (first === undefined) return all;
    const message = `And ${(rest.length + 1).toLocaleString("en")} more of these ${what}.`;
    return [
      ...all.slice(0, SHOWN),
      { severity: first.severity, code: `${code}-more`, message, remedy: "Run: weir table list", broker: null },
    ];
  });
}

function judgeTable({ topic, state, problem, lagMs, gaps }: TableFields, nowMs: number): Finding[] {
  const findings: Finding[] = [];
  const common = { severity: "warning", broker: null, topic } as const;
  const cause = problem === null ? "." : `: ${problem.message.replace(/\.$/, "")}.`;
  const describe = `Run: weir table describe ${topic.startsWith("-") ? "-- " : ""}${topic}`;
  if (state === "stopped") {
    findings.push({
      ...common,
      code: "table-stopped",
      message: `The table of ${topic} has stopped${cause}`,
      remedy: problem?.remedy ?? describe,
    });
  } else if (state === "behind" || state === "waiting") {
    const severity = (lagMs ?? 0) >= LONG_LAG_MS ? "warning" : "info";
    const message = `The table of ${topic} ${lagMs === null ? "is waiting" : `is ${showElapsed(lagMs)} behind`}${cause}`;
    const remedy = problem === null ? "If the lag keeps growing, raise table.workers or add brokers." : (problem.remedy ?? describe);
    findings.push({ ...common, severity, code: "table-behind", message, remedy });
  }
  const recent = gaps.filter(({ atMs = 0 }) => nowMs - atMs < RECENT_GAP_MS);
  if (recent.length > 0) {
    const offsets = recent.reduce((sum, { from, to }) => sum + to - from, 0);
    const message = `${offsets.toLocaleString("en")} ${offsets === 1 ? `offset of ${topic} was` : `offsets of ${topic} were`} deleted or compacted before its table had them.`;
    const atMs = Math.max(...recent.map((gap) => gap.atMs ?? 0));
    findings.push({ ...common, code: "table-gap", message, remedy: `The table has gone on with what is left. ${describe}`, atMs });
  }
  return findings;
}
