/**
 * Warns the operator that applications may skip input after a restore. That happens if their committed offsets were restored, but the
 * output that they had produced up to those offsets was not.
 */
import type { PointFacts } from "../../backup/point-format.ts";
import { renderTable } from "../output.ts";

const REMEDY = "To process that input again, set the groups back before they start, with `weir group reset`";

/** The warning for `weir restore` without a backup, and for `weir wal abandon`. */
export const AFTER_LOST_WAL = `committed offsets may be ahead of lost output, also those of Kafka Connect, so applications may skip the input that it was made from. ${REMEDY}`;

/**
 * Returns a warning that restored applications may skip input. The backup point may have their committed offsets, but lack the output that
 * they had produced by then. Returns "" if all brokers confirmed that they had uploaded everything for that point.
 */
export function describeSkippedInput({ unconfirmedBrokers: brokers }: PointFacts): string {
  if (brokers === undefined)
    return `release 0.2.0 has made this point, so committed offsets may be ahead of the output of their applications by one upload interval. ${REMEDY}\n`;
  if (brokers.length === 0) return "";
  const rows = brokers.map(({ nodeId, topics, topicCount }) => {
    const more = topicCount > topics.length ? ` and ${topicCount - topics.length} more` : "";
    return [nodeId, topics.join(",") + more];
  });
  const lines = [
    "these brokers did not confirm that they had uploaded everything. If they were idle, nothing is missing",
    `if one was down or could not upload, restored offsets may be ahead of the output in its topics. ${REMEDY}`,
  ];
  return `${lines.join("\n")}\n${renderTable(["broker", "topics"], rows)}`;
}
