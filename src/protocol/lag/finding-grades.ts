/**
 * Assigns a code and a severity to each finding (a detected problem) about a consumer group or a transaction. The brokers use it for their
 * metric, and the command line and the console for their messages.
 *
 * A finding is a warning only if there is evidence of harm. That means records that are lost or that nobody can read, or an application
 * that exceeds its own timeout or departs from its own usual behaviour. Every other finding is only a note (decision 0073).
 */
import type { FindingCode } from "../../config/findings/finding-codes.ts";
import type { HistoryFindingFields } from "../groups/history-findings.ts";
import type { OpenTransactionFields } from "../open-transaction.ts";
import type { GroupFindingFields } from "./lag-report.ts";

export interface Grade {
  readonly severity: "warning" | "info";
  readonly code: FindingCode;
}

export const GROUP_CODES: Readonly<Record<GroupFindingFields["kind"], FindingCode>> = {
  stuck: "group-stuck",
  rebalancing: "group-rebalancing",
  deleted: "group-records-deleted",
  unassigned: "group-partitions-unassigned",
  "commits-too-low": "group-commits-too-low",
  "not-committing": "group-not-committing",
  "began-at-end": "group-began-at-end",
};

const toGrade = (code: FindingCode, isHarm: boolean): Grade => ({ severity: isHarm ? "warning" : "info", code });

export function gradeGroupFinding(finding: GroupFindingFields): Grade {
  const code = GROUP_CODES[finding.kind];
  if (finding.kind === "stuck" || finding.kind === "rebalancing") return toGrade(code, finding.usualMs !== undefined);
  if (finding.kind === "deleted") return toGrade(code, finding.isBehind === true && !finding.hasGoneOn);
  return toGrade(code, finding.kind === "unassigned");
}

export function gradeHistoryFinding(finding: HistoryFindingFields): Grade {
  if (finding.kind === "offsets-expired") return toGrade("group-offsets-expired", true);
  const isHarm =
    finding.kind === "rebalances" && (finding.pattern === "slow" || finding.pattern === "fencing" || finding.harm !== undefined);
  return toGrade("group-rebalancing", isHarm);
}

/**
 * Returns the code and the severity of the finding about a long-open transaction. Only a hanging transaction, which no coordinator knows,
 * is a warning. Any other one is still within its producer's transaction timeout.
 */
export function gradeTransaction({ state }: OpenTransactionFields): Grade {
  return state === "hanging" ? toGrade("transaction-hanging", true) : toGrade("transaction-old", false);
}

/**
 * Removes the "stuck" and "rebalancing" findings, which come from watching a consumer group's offsets, for groups that already have a
 * warning from their rebalance history. That warning explains why the offsets do not advance.
 */
export function dropExplained(ofOffsets: readonly GroupFindingFields[], ofHistory: readonly HistoryFindingFields[]): GroupFindingFields[] {
  const warned = ofHistory.filter((each) => each.kind === "rebalances" && gradeHistoryFinding(each).severity === "warning");
  const explained = new Set(warned.map(({ group }) => group));
  return ofOffsets.filter(({ kind, group }) => !explained.has(group) || (kind !== "rebalancing" && kind !== "stuck"));
}
