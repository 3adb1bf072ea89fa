/**
 * The interface by which a broker commits to Iceberg tables, in terms of offsets and files. It hides snapshots, manifests and their expiry.
 *
 * The methods reject with a `Trouble` error. If the error is not retryable, the table must stop, and the error says how to fix the problem.
 * When a change fails, it may have been applied anyway, so the caller loads the table again.
 */
import type { TableMode, TopicTable } from "../../config/table-config.ts";
import type { OffsetGap } from "../../protocol/tables/table-report.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { DataFile } from "../files/data-file.ts";
import type { TablePlace } from "../files/table-files.ts";
import type { KeyHistory } from "../rows/key-history.ts";

/**
 * Records how far log compaction had progressed in one partition, as its Iceberg table last saw it. At the wall time `atMs`, compaction had
 * reached `endOffset`, and no tombstone below that offset could delete a row of the table.
 *
 * A job of an upsert table uses this to tell two cases apart. If records were compacted before the table began to read them, no harm is
 * done. But if compaction has overtaken the table, it may have removed a tombstone that the table needs.
 *
 * An append table stores this value only while its own offset is below `endOffset`. It then knows that the compaction up to `atMs` is old,
 * and does not report it as a new gap in the table.
 */
export type CompactionMark = readonly [endOffset: number, atMs: number];

export interface TableOrigin {
  readonly topicId: string;
  readonly mode: TableMode;
  /**
   * In an external catalog, the location of the cluster that writes the table. The topic id alone cannot identify that cluster, because a
   * copy of the cluster has the same topic ids.
   */
  readonly home?: string | undefined;
}

/** One immutable state of a table. Pass this very object back to the methods of `Tables`, because they do not accept a copy. */
export interface TableVersion extends TablePlace {
  readonly name: string;
  readonly uuid: string;
  /** The topic and the mode of the table. This is undefined if Weir has not created the table. `schema` then has no fields. */
  readonly origin: TableOrigin | undefined;
  /**
   * An error message that is set if the table has stopped for good. That happens when the table's offset in some partition is beyond the
   * end of that partition's log.
   */
  readonly aheadOfLog?: string | undefined;
  /**
   * Whether the table has `gc.enabled=false`, which means that files may be needed outside its snapshots. Nessie sets it, and shows only one
   * snapshot of one branch. Weir then cannot tell an unused file from one that another branch, a tag or an earlier commit has.
   */
  readonly keepsAllFiles?: boolean | undefined;
  readonly schema: TableSchema;
  readonly sequenceNumber: number;
  /**
   * Each of Weir's files has a sequence number in its name. The periodic cleanup may delete a file whose number is below this floor, unless
   * a snapshot uses it.
   */
  readonly floor: number;
  /**
   * For each partition, the offset below which the table has all records. A partition has no entry if none of its records was ever
   * converted to rows.
   */
  readonly offsets: ReadonlyMap<number, number>;
  /** The most recent ranges of offsets that the topic had deleted or compacted before they reached the table. */
  readonly gaps: readonly OffsetGap[];
  /** The wall time of the last Iceberg commit that advanced the table's Kafka offsets. */
  readonly committedAtMs: number | undefined;
  /**
   * These three fields have the value of the last Iceberg commit that set them:
   * - `marks`: how far log compaction had progressed in each partition.
   * - `completeAtMs`: the table has all records that were uploaded before this wall time.
   * - `keys`: the key schemas that an upsert table has seen.
   */
  readonly marks?: ReadonlyMap<number, CompactionMark> | undefined;
  readonly completeAtMs?: number | undefined;
  readonly keys?: KeyHistory | undefined;
  /** The number of values that were ever written as null because their columns could not hold them. */
  readonly unfitValues?: number | undefined;
  /**
   * The totals of the current snapshot. `errorRows` is the exception: it counts all error rows that were ever written, including removed
   * ones.
   */
  readonly totals: Readonly<Record<"rows" | "deletedRows" | "files" | "bytes" | "errorRows", number>>;
}

/**
 * A change of an Iceberg table that is committed as one snapshot. Without `offsets` it has Iceberg's operation `replace`, which may rewrite
 * files but must not change the table's rows.
 */
export interface TableChange {
  /** The new offsets of the partitions that advance. */
  readonly offsets?: ReadonlyMap<number, number> | undefined;
  readonly added: readonly DataFile[];
  /** The URIs of the removed files, from `listOpenFiles`. */
  readonly removed: readonly string[];
  readonly gaps?: readonly OffsetGap[] | undefined;
  readonly errorRows?: number | undefined;
  readonly unfitValues?: number | undefined;
  readonly keys?: KeyHistory | undefined;
  /**
   * How far log compaction had progressed in each partition that this change advances. If a partition is in `offsets` but not in this map,
   * the table forgets its stored compaction progress.
   */
  readonly marks?: ReadonlyMap<number, CompactionMark> | undefined;
  /** With this change, the table has all offsets that were uploaded before this wall time. */
  readonly completeAtMs?: number | undefined;
}

export type Lifetimes = Pick<TopicTable, "historyMs" | "isHistorySet" | "retentionMs">;

/** A data file or delete file of an Iceberg table that a merge or upsert job may still replace. */
export type OpenFile = Pick<DataFile, "path" | "content" | "partition" | "rowCount" | "sizeBytes"> & {
  readonly addedAtMs: number;
  /** The file's highest `_kafka_timestamp`, from which retention counts. */
  readonly newestRowMs?: number | undefined;
};

export interface Tables {
  /** `identity` names the Iceberg catalog. `maintains` says whether the catalog merges and deletes files itself. See `Catalog`. */
  readonly identity: string;
  readonly maintains: boolean;
  /** Loads a table without reading a manifest. */
  load(name: string): Promise<TableVersion | undefined>;
  create(name: string, origin: TableOrigin, schema: TableSchema): Promise<TableVersion | "exists">;
  /** Returns true if `version` is already known to need reloading, for example because its credentials expire soon. It makes no request. */
  isStale(version: TableVersion): boolean;
  /**
   * Lists the replaceable files, oldest first. In an append table these are Weir's files below FULL_FILE_BYTES, and in other tables all
   * files. A repeated call makes no request.
   */
  listOpenFiles(version: TableVersion): Promise<readonly OpenFile[]>;
  /**
   * Commits a new schema, which must be derived from the schema of `version`. The ids of its new fields are provisional, and are
   * reassigned.
   */
  evolve(version: TableVersion, schema: TableSchema): Promise<TableVersion | "conflict">;
  /**
   * Transfers the table to a new topic that replaces its former one, after an undeletion or the resync of a cluster link. The two topics
   * have the same records up to `endOffsets`.
   *
   * If the table's offset in a partition is beyond `endOffsets`, it is lowered to that end. No rows are duplicated, because the table has
   * none at the offsets in between. After an undeletion, those offsets belong to records that were never uploaded: the table has only
   * followed the log start offset past them. In a resync, the resync itself has checked the log.
   */
  adopt(version: TableVersion, topicId: string, endOffsets: readonly number[]): Promise<TableVersion | "conflict">;
  /**
   * Permanently marks the table as being ahead of its topic: it has offsets that the topic's log lacked. `finding` is the message that
   * names those offsets.
   */
  markAhead(version: TableVersion, finding: string): Promise<TableVersion | "conflict">;
  /**
   * Commits a change to the table, and also expires snapshots and merges manifests. It rejects with the retryable Trouble
   * "table-change-refused" in these cases:
   * - The sequence number of an added file is below `version.floor`.
   * - A removed file is not among those of `listOpenFiles`.
   * - The offset of a partition would fall.
   * - A `replace` would change the number of rows in an append table.
   */
  commit(version: TableVersion, change: TableChange, lifetimes: Lifetimes): Promise<TableVersion | "conflict">;
  /**
   * Applies the table's retention, expires snapshots if that frees a data file, and deletes unused files. Call it about once an hour. It
   * may run at the same time as `commit`, which may then return "conflict". Afterwards the caller must load the table again.
   */
  maintain(version: TableVersion, lifetimes: Lifetimes, signal: AbortSignal): Promise<{ readonly deletedFiles: number }>;
}
