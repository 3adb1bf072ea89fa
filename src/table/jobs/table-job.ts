/** The conversion and merge jobs of Iceberg tables, and their results. Brokers exchange them as JSON, so a new field must be optional. */
import type { OffsetGap } from "../../protocol/tables/table-report.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { DataFile } from "../files/data-file.ts";
import type { TablePlace } from "../files/table-files.ts";
import type { CompactionMark, TableOrigin } from "../iceberg/tables.ts";
import type { KeyHistory } from "../rows/key-history.ts";

export type { CompactionMark };

export interface JobTable extends TablePlace, Pick<TableOrigin, "topicId" | "mode"> {
  readonly uuid: string;
  readonly schema: TableSchema;
  /** The sequence number for the names of new files. */
  readonly sequenceNumber: number;
}

export type JobFile = Pick<DataFile, "path" | "content" | "rowCount" | "sizeBytes">;

export interface PartitionStart {
  readonly partition: number;
  /** This is undefined if the table has no offset yet. The job then begins at the log start offset, which is not a gap. */
  readonly from: number | undefined;
  /** The mark is committed with the offset. A job gets the mark of the previous result. */
  readonly mark?: CompactionMark | undefined;
}

/** A conversion, which runs on the leader of the partitions. Except in an append table, it has one partition. */
export interface ConvertJob {
  readonly kind: "convert";
  readonly table: JobTable;
  readonly partitions: readonly PartitionStart[];
  /** All files of the partition, with their deletes. Empty in an append table. */
  readonly files: readonly JobFile[];
  /** These three are absent in an append table. */
  readonly keys?: KeyHistory | undefined;
  /** Whether the table has no row in any partition. */
  readonly isEmpty?: boolean | undefined;
  /** The topic's state when `weir table resume` last ran. What had happened by then does not stop the table. */
  readonly accepted?: { readonly partitionCount: number; readonly endOffset: number } | undefined;
}

/**
 * A merge, which can run on any broker. The live rows of `merged` become one file, and its name has their schema id. `files` is as in a
 * conversion. With nothing to merge, the job only counts dead rows.
 */
export interface MergeJob {
  readonly kind: "merge";
  readonly table: JobTable;
  readonly partition?: number | undefined;
  /** Weir's own files of one schema. */
  readonly merged: readonly JobFile[];
  readonly files: readonly JobFile[];
}

export type TableJob = ConvertJob | MergeJob;

export interface PartitionProgress extends PartitionStart {
  /** The next job begins here. */
  readonly to: number;
  /** Whether the job has ended at one of its limits, so that more could be converted at once. */
  readonly hasMore: boolean;
}

export interface JobResult {
  /** The progress of each partition. Partitions that the broker does not lead are left out. */
  readonly partitions: readonly PartitionProgress[];
  /** The new files, which are already uploaded. */
  readonly added: readonly DataFile[];
  /** Merged files, earlier files of deletes, and files whose rows are all dead. */
  readonly removed: readonly string[];
  readonly gaps: readonly OffsetGap[];
  readonly errorRows: number;
  readonly lastError?: string | undefined;
  /** The number of values that became null, because their columns cannot hold them. */
  readonly unfitValues?: number | undefined;
  /** The key history that replaces the job's. If it is absent, the job's stays. */
  readonly keys?: KeyHistory | undefined;
  /** The job has stopped before a record that needs this schema. The broker has checked that it evolves from the job's. */
  readonly wantedSchema?: TableSchema | undefined;
  /** The partition of that record. */
  readonly wantedBy?: number | undefined;
  /**
   * The number of deleted rows by URI, for all files of the partition that have any after this job. It is absent in an append table, and if
   * the job has read no record.
   */
  readonly deadRows?: Readonly<Record<string, number>> | undefined;
  /** How long the search for replaced rows took. */
  readonly scanMs?: number | undefined;
}

export interface JobRunner {
  /** Rejects with a Trouble. If it is not retryable, the table must stop. `nodeId` may be this broker's. */
  run(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult>;
}
