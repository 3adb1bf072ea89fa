/** The status of Iceberg tables, as brokers report it to clients. */

/**
 * The offsets [from, to) of a partition that the table may lack. They were deleted from the topic before the table had them, or log
 * compaction ran over them and may have left only some.
 */
export interface OffsetGap {
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  /** The wall time of the table commit that recorded the gap. */
  readonly atMs?: number | undefined;
}

/**
 * The states of a table:
 * - starting: the table is being loaded or created.
 * - current: its lag is at most two commit intervals and a minute.
 * - behind: its lag is larger.
 * - waiting: something is unavailable. The table continues by itself.
 * - stopped: an operator must act.
 * - off: the table exists, and `weir.table` is off.
 * - unknown: the broker that commits to the table did not respond.
 */
export const TABLE_STATES = ["starting", "current", "behind", "waiting", "stopped", "off", "unknown"] as const;
export type TableState = (typeof TABLE_STATES)[number];

/** The codes of the problems that stop a table but allow `weir table resume` to restart it. */
export const RESUMABLE_CODES = ["table-changes-lost", "table-keys-changed", "table-source-truncated"] as const;
export type ResumableCode = (typeof RESUMABLE_CODES)[number];

export interface TableProblem {
  readonly code: string;
  readonly message: string;
  readonly remedy: string | null;
}

/** The status of one table. Null stands for a value that is not known. */
export interface TableFields {
  readonly topic: string;
  readonly namespace: string;
  readonly name: string;
  readonly mode: string;
  readonly state: TableState;
  /** The cause of the state. A current table has a problem only if its unused files are not deleted. */
  readonly problem: TableProblem | null;
  readonly committer: number | null;
  readonly committedAtMs: number | null;
  /** The number of offsets that are uploaded to the bucket but not yet in the table. */
  readonly lagOffsets: number | null;
  /** How long the oldest uploaded record has been waiting to get into the table. */
  readonly lagMs: number | null;
  /** The number of rows, without replaced and deleted ones. */
  readonly rows: number | null;
  readonly errorRows: number | null;
  readonly files: number | null;
  readonly bytes: number | null;
  readonly gaps: readonly OffsetGap[];
  /** The table's columns, location and offsets. It is null unless the request has `hasDetail`. */
  readonly detail: TableDetail | null;
}

export interface TableDetail {
  /** The URI of the external catalog, or null for the built-in catalog. */
  readonly catalogUri: string | null;
  readonly warehouse: string | null;
  readonly location: string | null;
  /**
   * The error text of the table's newest error row. Only rows since this broker began to commit to the table count. The text may quote part
   * of a record, so seeing it requires READ on the topic.
   */
  readonly lastError: string | null;
  /** The top-level columns. A type is written as in SQL, such as `list<string>`. */
  readonly columns: readonly { readonly name: string; readonly type: string }[];
  /** The number of values that were written as null because their columns could not hold them. */
  readonly unfitValues: number | null;
  /** Warnings that a query of the table may give a wrong result. Each is a sentence that names the affected columns. */
  readonly warnings: readonly string[];
  readonly partitions: readonly { readonly partition: number; readonly offset: number | null; readonly end: number }[];
}
