/**
 * The codes of the findings, which are problems that brokers detect in client applications, such as a stuck consumer group. The codes are
 * used as metric labels, and in the setting `findings.silenced`.
 */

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
  "client-old-password",
] as const;

export type FindingCode = (typeof FINDING_CODES)[number];

export const isFindingCode = (code: string): code is FindingCode => (FINDING_CODES as readonly string[]).includes(code);
