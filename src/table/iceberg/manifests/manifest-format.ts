/** The Avro records of Iceberg's manifest lists and manifests, with the names and field ids of table format version 2. */
import type { ColumnStats, DataFile } from "../../files/data-file.ts";
import { KAFKA_PARTITION } from "../../rows/kafka-columns.ts";
import { type FieldShape, optional, type RecordShape, required, type Shape } from "./avro-shapes.ts";

export const Status = { existing: 0, added: 1, deleted: 2 } as const;
/**
 * The content types of files in an Iceberg table. A manifest has a content type too, but only `rows` or `deletes`. For a manifest,
 * `deletes` covers both position and equality deletes.
 */
export const Content = { rows: 0, deletes: 1, equalityDeletes: 2 } as const;

export interface PartitionSummary {
  readonly contains_null: boolean;
  readonly contains_nan?: boolean | undefined;
  readonly lower_bound?: Uint8Array | undefined;
  readonly upper_bound?: Uint8Array | undefined;
}

/** A record of a manifest list. */
export interface Manifest {
  readonly manifest_path: string;
  readonly manifest_length: number;
  readonly partition_spec_id: number;
  readonly content: number;
  readonly sequence_number: number;
  readonly min_sequence_number: number;
  readonly added_snapshot_id: bigint;
  readonly added_files_count: number;
  readonly existing_files_count: number;
  readonly deleted_files_count: number;
  readonly added_rows_count: number;
  readonly existing_rows_count: number;
  readonly deleted_rows_count: number;
  readonly partitions?: readonly PartitionSummary[] | undefined;
}

export const countLiveFiles = (manifest: Manifest): number => manifest.added_files_count + manifest.existing_files_count;
export const countLiveRows = (manifest: Manifest): number => manifest.added_rows_count + manifest.existing_rows_count;

const PARTITION_SUMMARY: RecordShape = {
  name: "r508",
  fields: [
    required(509, "contains_null", "boolean"),
    optional(518, "contains_nan", "boolean"),
    optional(510, "lower_bound", "bytes"),
    optional(511, "upper_bound", "bytes"),
  ],
};

export const MANIFEST_SHAPE: RecordShape = {
  name: "manifest_file",
  fields: [
    required(500, "manifest_path", "string"),
    required(501, "manifest_length", "long"),
    required(502, "partition_spec_id", "int"),
    required(517, "content", "int"),
    required(515, "sequence_number", "long"),
    required(516, "min_sequence_number", "long"),
    required(503, "added_snapshot_id", "id"),
    required(504, "added_files_count", "int"),
    required(505, "existing_files_count", "int"),
    required(506, "deleted_files_count", "int"),
    required(512, "added_rows_count", "long"),
    required(513, "existing_rows_count", "long"),
    required(514, "deleted_rows_count", "long"),
    optional(507, "partitions", { items: PARTITION_SUMMARY, itemId: 508 }),
    optional(519, "key_metadata", "bytes"),
  ],
};

/** One value for each column, by its field id. */
type ByColumn<Value> = readonly { readonly key: number; readonly value: Value }[] | undefined;

/**
 * The `data_file` of a manifest entry. Its Avro schema (`getEntryShape`) has three more fields, which only other engines fill. Weir
 * preserves them when it rewrites an entry.
 */
export interface ManifestFile {
  readonly content: number;
  readonly file_path: string;
  readonly file_format: string;
  readonly partition: { readonly [KAFKA_PARTITION]?: number | undefined };
  readonly record_count: number;
  readonly file_size_in_bytes: number;
  readonly column_sizes?: ByColumn<number>;
  readonly value_counts?: ByColumn<number>;
  readonly null_value_counts?: ByColumn<number>;
  readonly nan_value_counts?: ByColumn<number>;
  readonly lower_bounds?: ByColumn<Uint8Array>;
  readonly upper_bounds?: ByColumn<Uint8Array>;
  readonly split_offsets?: readonly number[] | undefined;
}

/**
 * One entry of an Iceberg manifest, which describes one file. An undefined snapshot id or sequence number is inherited from the manifest's
 * entry in the manifest list.
 */
export interface ManifestEntry {
  readonly status: number;
  readonly snapshot_id?: bigint | undefined;
  readonly sequence_number?: number | undefined;
  readonly file_sequence_number?: number | undefined;
  readonly data_file: ManifestFile;
}

function byColumn(id: number, name: string, keyId: number, value: Shape): FieldShape {
  const fields = [required(keyId, "key", "int"), required(keyId + 1, "value", value)];
  return optional(id, name, { items: { name: `k${keyId}_v${keyId + 1}`, fields }, itemId: undefined });
}

/**
 * Returns the Avro schema of a manifest entry. `partitionFieldId` is the id of the table's Iceberg partition field, or undefined if the
 * table is not partitioned.
 */
export function getEntryShape(partitionFieldId: number | undefined): RecordShape {
  const partition = partitionFieldId === undefined ? [] : [optional(partitionFieldId, KAFKA_PARTITION, "int")];
  const file = [
    required(134, "content", "int"),
    required(100, "file_path", "string"),
    required(101, "file_format", "string"),
    required(102, "partition", { name: "r102", fields: partition }),
    required(103, "record_count", "long"),
    required(104, "file_size_in_bytes", "long"),
    byColumn(108, "column_sizes", 117, "long"),
    byColumn(109, "value_counts", 119, "long"),
    byColumn(110, "null_value_counts", 121, "long"),
    byColumn(137, "nan_value_counts", 138, "long"),
    byColumn(125, "lower_bounds", 126, "bytes"),
    byColumn(128, "upper_bounds", 129, "bytes"),
    optional(131, "key_metadata", "bytes"),
    optional(132, "split_offsets", { items: "long", itemId: 133 }),
    optional(140, "sort_order_id", "int"),
    optional(143, "referenced_data_file", "string"),
  ];
  const fields = [
    required(0, "status", "int"),
    optional(1, "snapshot_id", "id"),
    optional(3, "sequence_number", "long"),
    optional(4, "file_sequence_number", "long"),
    required(2, "data_file", { name: "r2", fields: file }),
  ];
  return { name: "manifest_entry", fields };
}

export function toManifestFile(file: DataFile): ManifestFile {
  const collect = <Value>(get: (column: ColumnStats) => Value | undefined): ByColumn<Value> =>
    file.columns.flatMap((column) => {
      const value = get(column);
      return value === undefined ? [] : [{ key: column.fieldId, value }];
    });
  const decode = (bound: string | undefined) => (bound === undefined ? undefined : Buffer.from(bound, "base64"));
  return {
    content: Content[file.content],
    file_path: file.path,
    file_format: "PARQUET",
    partition: { [KAFKA_PARTITION]: file.partition },
    record_count: file.rowCount,
    file_size_in_bytes: file.sizeBytes,
    column_sizes: collect((column) => column.sizeBytes),
    value_counts: collect((column) => column.valueCount),
    null_value_counts: collect((column) => column.nullCount),
    nan_value_counts: collect((column) => column.nanCount),
    lower_bounds: collect((column) => decode(column.lower)),
    upper_bounds: collect((column) => decode(column.upper)),
    split_offsets: file.splitOffsets,
  };
}
