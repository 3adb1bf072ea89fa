/**
 * Gives each finding about a group or a transaction its code and its severity. The brokers' metric and the clients' texts both use it.
 *
 * A warning needs evidence of harm: records that are lost or that nobody can read, or a timeout or a habit of the application itself that
 * is broken. Everything else is a note (decision 0073).
 */
import type { FindingCode } from "../../config/findings/finding-codes.ts";
import type { HistoryFindingFields } from "./history-findings.ts";
import type { GroupFindingFields, OpenTransactionFields } from "./lag-report.ts";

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
 * Grades an open transaction. Only a hanging one is a warning, because a transaction that its coordinator knows is still within its
 * producer's timeout.
 */
export function gradeTransaction({ state }: OpenTransactionFields): Grade {
  return state === "hanging" ? toGrade("transaction-hanging", true) : toGrade("transaction-old", false);
}

/**
 * Removes the "stuck" and "rebalancing" findings of groups that already have a warning about their rebalances. That warning explains why
 * their offsets do not advance.
 */
export function dropExplained(ofOffsets: readonly GroupFindingFields[], ofHistory: readonly HistoryFindingFields[]): GroupFindingFields[] {
  const warned = ofHistory.filter((each) => each.kind === "rebalances" && gradeHistoryFinding(each).severity === "warning");
  const explained = new Set(warned.map(({ group }) => group));
  return ofOffsets.filter(({ kind, group }) => !explained.has(group) || (kind !== "rebalancing" && kind !== "stuck"));
}
