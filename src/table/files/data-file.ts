/** A Parquet file as an Iceberg manifest describes it. Brokers send this description to each other as JSON. */

export interface ColumnStats {
  readonly fieldId: number;
  readonly sizeBytes?: number | undefined;
  /** The number of values, including nulls. */
  readonly valueCount?: number | undefined;
  readonly nullCount?: number | undefined;
  readonly nanCount?: number | undefined;
  /** The column's lower and upper bound, each in Iceberg's binary serialization of a single value, encoded in base64. */
  readonly lower?: string | undefined;
  readonly upper?: string | undefined;
}

export interface FileStats {
  readonly rowCount: number;
  readonly sizeBytes: number;
  /** Where each row group begins. */
  readonly splitOffsets: readonly number[];
  readonly columns: readonly ColumnStats[];
}

export interface DataFile extends FileStats {
  readonly path: string;
  readonly content: "rows" | "deletes";
  /**
   * The Kafka partition whose rows the file holds (its column `_kafka_partition`). It is undefined in an append table, which Iceberg does
   * not partition.
   */
  readonly partition?: number | undefined;
}

/** The size of a Parquet file at which a conversion or a merge finishes the file. */
export const TARGET_FILE_BYTES = 64 * 1024 ** 2;
/** A file of at least this size is never merged with others. */
export const FULL_FILE_BYTES = TARGET_FILE_BYTES / 2;
