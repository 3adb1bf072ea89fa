/** The codes of the findings about applications. They are the labels of a metric, and `findings.silenced` names them. */

export const FINDING_CODES = [
  "transaction-hanging",
  "transaction-old",
  "group-stuck",
  "group-rebalancing",
  "group-offsets-expired",
  "group-records-deleted",
  "group-partitions-unassigned",
  "group-commits-too-low",
  "group-not-committing",
  "group-began-at-end",
  "topic-old-timestamps",
  "topic-uneven",
  "client-only-metadata",
] as const;

export type FindingCode = (typeof FINDING_CODES)[number];

export const isFindingCode = (code: string): code is FindingCode => (FINDING_CODES as readonly string[]).includes(code);
