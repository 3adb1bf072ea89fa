/** The properties of an Iceberg table that its manifests depend on. */
import type { TableSchema } from "../../../schema/columns/table-schema.ts";
import { FULL_FILE_BYTES } from "../../files/data-file.ts";
import { parseFileName, type TableFolderId } from "../../files/file-names.ts";
import { KAFKA_PARTITION } from "../../rows/kafka-columns.ts";
import type { PartitionSpec } from "../table-metadata.ts";
import type { RecordShape } from "./avro-shapes.ts";
import { Content, type ManifestFile } from "./manifest-format.ts";

export interface TableLayout extends TableFolderId {
  readonly schema: TableSchema;
  readonly spec: PartitionSpec;
  /** Whether the table is partitioned by `_kafka_partition`. Every table except an append table is. */
  readonly isPartitioned: boolean;
  /** The field id of `_kafka_timestamp`. */
  readonly timestampId: number;
  readonly entryShape: RecordShape;
}

/**
 * Whether a merge or upsert job may replace this file of the table. In an append table, only Weir's own data files below `FULL_FILE_BYTES`
 * are replaced.
 */
export function isOpenFile({ isPartitioned, location }: TableLayout, file: ManifestFile): boolean {
  if (isPartitioned) return file.partition[KAFKA_PARTITION] !== undefined;
  return (
    file.content === Content.rows && file.file_size_in_bytes < FULL_FILE_BYTES && parseFileName(location, file.file_path) !== undefined
  );
}
