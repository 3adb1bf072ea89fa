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
  /** The Iceberg table's last sequence number when the job was created. The job puts it into the names of its new files. */
  readonly sequenceNumber: number;
}

export type JobFile = Pick<DataFile, "path" | "content" | "rowCount" | "sizeBytes">;

export interface PartitionStart {
  readonly partition: number;
  /**
   * The offset at which the job begins. It is undefined if the table has no offset for this partition yet. The job then begins at the log
   * start offset, and does not report the earlier offsets as lost.
   */
  readonly from: number | undefined;
  /**
   * How far log compaction had progressed in the partition, as reported by the previous job. The job uses it to detect whether compaction
   * has reached records that are not in the table yet.
   */
  readonly mark?: CompactionMark | undefined;
}

/**
 * A job that converts records to Parquet. It runs on the leader of its partitions. Only a job for an append table may have several
 * partitions.
 */
export interface ConvertJob {
  readonly kind: "convert";
  readonly table: JobTable;
  readonly partitions: readonly PartitionStart[];
  /** All data files and delete files that the table has for the partition. It is empty for an append table. */
  readonly files: readonly JobFile[];
  /** The history of the schemas of an upsert table's keys. For an append table, `keys`, `isEmpty` and `accepted` are absent. */
  readonly keys?: KeyHistory | undefined;
  /** Whether the table has no row in any partition. */
  readonly isEmpty?: boolean | undefined;
  /**
   * The topic's partition count and the partition's end offset when `weir table resume` last ran. The operator has accepted the problems up
   * to that point, so they no longer stop the table's updates.
   */
  readonly accepted?: { readonly partitionCount: number; readonly endOffset: number } | undefined;
}

/**
 * A job that merges Parquet files of an Iceberg table. It can run on any broker. It writes the rows of the files in `merged` to one new
 * file, and leaves out deleted rows. If `merged` is empty, it only counts the deleted rows. For an upsert table, `files` lists all data
 * files and delete files of the partition.
 */
export interface MergeJob {
  readonly kind: "merge";
  readonly table: JobTable;
  readonly partition?: number | undefined;
  /** The files to merge. Weir has written all of them, with the same schema. */
  readonly merged: readonly JobFile[];
  readonly files: readonly JobFile[];
}

export type TableJob = ConvertJob | MergeJob;

export interface PartitionProgress extends PartitionStart {
  /** The offset at which the partition's next job begins. */
  readonly to: number;
  /**
   * Whether the job stopped before the partition's end offset, for example at its time or size limit. The next job can then start at once.
   */
  readonly hasMore: boolean;
}

export interface JobResult {
  /** The progress of each partition. Partitions that the broker does not lead are left out. */
  readonly partitions: readonly PartitionProgress[];
  /** The new files, which are already uploaded. */
  readonly added: readonly DataFile[];
  /** The URIs of the files that leave the table: merged files, replaced delete files, and data files whose rows are all deleted. */
  readonly removed: readonly string[];
  readonly gaps: readonly OffsetGap[];
  readonly errorRows: number;
  readonly lastError?: string | undefined;
  /** The number of values that became null, because their columns cannot hold them. */
  readonly unfitValues?: number | undefined;
  /**
   * The updated history of the schemas of an upsert table's keys, which the table must store. It is absent if the job has found no change.
   */
  readonly keys?: KeyHistory | undefined;
  /**
   * If this is set, the job has stopped before a record that needs this new table schema. The broker has checked that it is a valid
   * evolution of the job's schema.
   */
  readonly wantedSchema?: TableSchema | undefined;
  /** The partition of the record that stopped the job because it needs a new table schema (`wantedSchema`). */
  readonly wantedBy?: number | undefined;
  /**
   * Maps the URI of each of the partition's files to the number of its deleted rows after this job. Files without deleted rows are left
   * out. The field is absent for an append table, and if the job has read no record.
   */
  readonly deadRows?: Readonly<Record<string, number>> | undefined;
  /** How long a job for an upsert table took to scan the existing files for the rows that its records replace. */
  readonly scanMs?: number | undefined;
}

export interface JobRunner {
  /**
   * Runs a job on the broker `nodeId`, which may be this one. Rejects with a Trouble. If the Trouble is not retryable, the table must stop.
   */
  run(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult>;
}
