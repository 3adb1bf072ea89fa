/**
 * The interface by which a broker commits to Iceberg tables, in terms of offsets and files. It hides snapshots, manifests and their expiry.
 *
 * Each method rejects with a Trouble. If it is not retryable, the table must stop, and the Trouble has the remedy. After a rejected change
 * the outcome is unknown, so the caller loads the table again.
 */
import type { TableMode, TopicTable } from "../../config/tables/table-config.ts";
import type { OffsetGap } from "../../protocol/tables/table-report.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { DataFile } from "../files/data-file.ts";
import type { TablePlace } from "../files/table-files.ts";
import type { KeyHistory } from "../rows/key-history.ts";

/**
 * At `atMs`, log compaction had reached `endOffset`, and no tombstone below it could delete a row of the table. A job of an upsert table
 * needs this to tell a first pass over compacted records from a pass that compaction has overtaken. An append table has a mark only while it
 * is below `endOffset`. What compaction had removed by then is no gap, or one that is recorded.
 */
export type CompactionMark = readonly [endOffset: number, atMs: number];

export interface TableOrigin {
  readonly topicId: string;
  readonly mode: TableMode;
  /** In an external catalog, the location of the cluster that writes the table. A copy of that cluster has the same topic ids. */
  readonly home?: string | undefined;
}

/** One state of a table. It never changes, and `Tables` accepts no copy of it. */
export interface TableVersion extends TablePlace {
  readonly name: string;
  readonly uuid: string;
  /** This is undefined if Weir has not created the table. Its schema then has no fields. */
  readonly origin: TableOrigin | undefined;
  /** What `markAhead` has stored. */
  readonly aheadOfLog?: string | undefined;
  readonly schema: TableSchema;
  readonly sequenceNumber: number;
  /** Files whose name has a lower sequence number may be swept, unless a snapshot has them. */
  readonly floor: number;
  /** For each partition, the offset below which the table has all records. A missing partition has never been converted. */
  readonly offsets: ReadonlyMap<number, number>;
  /** The most recent gaps. */
  readonly gaps: readonly OffsetGap[];
  /** When offsets were last committed. */
  readonly committedAtMs: number | undefined;
  /** These three values come from the last commit that set them. */
  readonly marks?: ReadonlyMap<number, CompactionMark> | undefined;
  readonly completeAtMs?: number | undefined;
  readonly keys?: KeyHistory | undefined;
  /** The values that became null, in all rows that were ever written. */
  readonly unfitValues?: number | undefined;
  /** `errorRows` counts all that were ever written. */
  readonly totals: Readonly<Record<"rows" | "deletedRows" | "files" | "bytes" | "errorRows", number>>;
}

/** A change that is committed as one snapshot. Without `offsets` it is a `replace`, which must not change the table's content. */
export interface TableChange {
  /** The partitions that advance. */
  readonly offsets?: ReadonlyMap<number, number> | undefined;
  readonly added: readonly DataFile[];
  /** The URIs of the removed files, from `listOpenFiles`. */
  readonly removed: readonly string[];
  readonly gaps?: readonly OffsetGap[] | undefined;
  readonly errorRows?: number | undefined;
  readonly unfitValues?: number | undefined;
  readonly keys?: KeyHistory | undefined;
  /** The compaction marks of partitions in `offsets`. One of them that has no entry loses its mark. */
  readonly marks?: ReadonlyMap<number, CompactionMark> | undefined;
  /** With this change, the table has all offsets that were uploaded before this wall time. */
  readonly completeAtMs?: number | undefined;
}

export type Lifetimes = Pick<TopicTable, "historyMs" | "isHistorySet" | "retentionMs">;

/** A file that a job may replace. */
export type OpenFile = Pick<DataFile, "path" | "content" | "partition" | "rowCount" | "sizeBytes"> & {
  readonly addedAtMs: number;
  /** The file's highest `_kafka_timestamp`, from which retention counts. */
  readonly newestRowMs?: number | undefined;
};

export interface Tables {
  /** As in `Catalog`. */
  readonly identity: string;
  readonly maintains: boolean;
  /** Loads a table without reading a manifest. */
  load(name: string): Promise<TableVersion | undefined>;
  create(name: string, origin: TableOrigin, schema: TableSchema): Promise<TableVersion | "exists">;
  /** Returns true if it is known without a request that `version` must be reloaded, for example because its credentials expire soon. */
  isStale(version: TableVersion): boolean;
  /**
   * Lists the replaceable files, oldest first. In an append table these are Weir's files below FULL_FILE_BYTES, and in other tables all
   * files. A repeated call makes no request.
   */
  listOpenFiles(version: TableVersion): Promise<readonly OpenFile[]>;
  /** `schema` was derived from the version's. The ids of its new fields are provisional. */
  evolve(version: TableVersion, schema: TableSchema): Promise<TableVersion | "conflict">;
  /**
   * Transfers the table to a topic whose log equals that of its former topic up to `endOffsets`. A table offset beyond them is lowered. The
   * table has no row there, because only the log start offset can pass records that are not uploaded, and a resync has checked the log.
   */
  adopt(version: TableVersion, topicId: string, endOffsets: readonly number[]): Promise<TableVersion | "conflict">;
  /** Stores permanently that the table has offsets which its log lacked. `finding` says which. */
  markAhead(version: TableVersion, finding: string): Promise<TableVersion | "conflict">;
  /**
   * Commits a change, and also expires snapshots and joins manifests. It rejects with the retryable Trouble "table-change-refused" if an
   * added file is below the floor, a removed one is not open, an offset falls, or a `replace` changes the number of an append table's rows.
   */
  commit(version: TableVersion, change: TableChange, lifetimes: Lifetimes): Promise<TableVersion | "conflict">;
  /**
   * Call it about once an hour. It applies the retention, commits an expiry that frees a data file, and sweeps. It may run beside
   * commits, which then conflict. Afterwards the caller loads the table again.
   */
  maintain(version: TableVersion, lifetimes: Lifetimes, signal: AbortSignal): Promise<{ readonly deletedFiles: number }>;
}
