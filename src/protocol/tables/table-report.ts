/** The status of Iceberg tables, as brokers report it to clients. */

/** Offsets [from, to) were deleted from the topic before the table had them. Or log compaction has passed them, and may have left some. */
export interface OffsetGap {
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  /** When it was committed. */
  readonly atMs?: number | undefined;
}

/**
 * - starting: the table is being loaded or created.
 * - current, behind: whether its lag is at most two intervals and a minute.
 * - waiting: something is unavailable. It goes on by itself.
 * - stopped: an operator must act.
 * - off: the table exists, and `weir.table` is off.
 * - unknown: its committer did not answer.
 */
export const TABLE_STATES = ["starting", "current", "behind", "waiting", "stopped", "off", "unknown"] as const;
export type TableState = (typeof TABLE_STATES)[number];

/** The problems after which `weir table resume` lets a stopped table go on. */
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
  readonly problem: TableProblem | null;
  readonly committer: number | null;
  readonly committedAtMs: number | null;
  /** Uploaded offsets that the table lacks. */
  readonly lagOffsets: number | null;
  /** The time for which the oldest of those offsets has been waiting. */
  readonly lagMs: number | null;
  /** The number of rows, without replaced and deleted ones. */
  readonly rows: number | null;
  readonly errorRows: number | null;
  readonly files: number | null;
  readonly bytes: number | null;
  readonly gaps: readonly OffsetGap[];
  /** Present only if it was requested. */
  readonly detail: TableDetail | null;
}

export interface TableDetail {
  /** Null: the built-in catalog. */
  readonly catalogUri: string | null;
  readonly warehouse: string | null;
  readonly location: string | null;
  /** The text of the newest error row since this committer began. It may repeat a part of a record, so it needs READ. */
  readonly lastError: string | null;
  /** The top-level columns. A type is written as in SQL, such as `list<string>`. */
  readonly columns: readonly { readonly name: string; readonly type: string }[];
  /**
   * Values that were ever written as null, because their columns could not hold them. An earlier release sends neither this nor warnings.
   */
  readonly unfitValues?: number | null;
  /** Sentences on why a query may give a wrong result. They name columns. */
  readonly warnings?: readonly string[];
  readonly partitions: readonly { readonly partition: number; readonly offset: number | null; readonly end: number }[];
}
