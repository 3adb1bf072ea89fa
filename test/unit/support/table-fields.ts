/** The report of a table that is current. */
import type { TableFields } from "../../../src/protocol/tables/table-report.ts";

export function makeTableFields(topic: string, more: Partial<TableFields> = {}): TableFields {
  const columns = [{ name: "amount", type: "long" }];
  const partitions = [{ partition: 0, offset: 10, end: 10 }];
  return {
    ...{ topic, namespace: "kafka", name: topic, mode: "append", state: "current", problem: null, committer: 1, committedAtMs: 0 },
    ...{ lagOffsets: 0, lagMs: 0, rows: 10, errorRows: 1, files: 1, bytes: 2_048, gaps: [] },
    detail: {
      catalogUri: null,
      warehouse: null,
      location: `file:///tables/${topic}`,
      lastError: "not JSON",
      unfitValues: null,
      warnings: [],
      columns,
      partitions,
    },
    ...more,
  };
}
