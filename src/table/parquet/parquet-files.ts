/**
 * The interface for writing, merging and scanning Parquet files. All calls block. A damaged file causes an error with the code
 * "table-file-damaged".
 */
import type { RowGroup } from "../../schema/columns/row-group.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { FileStats } from "../files/data-file.ts";

export interface WrittenFile extends FileStats {
  readonly bytes: Uint8Array;
}

/** A Parquet file in the object store. Each read is a request to that store, so callers should make few. */
export interface ReadableFile {
  readonly path: string;
  readonly sizeBytes: number;
  readonly rowCount: number;
  /** Reads the bytes [start, end) of the file. The returned array stays valid after later reads. */
  read(start: number, end: number): Uint8Array;
}

export interface FileWriter {
  /** The size of the row groups so far, encoded and compressed. */
  readonly sizeBytes: number;
  /** Writes a row group. The writer keeps no reference to the group's arrays. */
  add(group: RowGroup): void;
  finish(): WrittenFile;
}

/** Maps the URI of a file to the positions of its deleted rows, in ascending order. */
export type DeadRows = ReadonlyMap<string, Uint32Array>;

/**
 * The record keys that one conversion job writes to an upsert table, in the order of their records. It finds the rows that those records
 * replace or delete.
 */
export interface KeyChanges {
  /** The bytes of memory that the collected keys and their hash table take. */
  readonly sizeBytes: number;
  /**
   * Records the key in `bytes[start, end)`. `position` is the position of the key's new row in the job's data file, or -1 if the key is
   * deleted.
   */
  note(bytes: Uint8Array, start: number, end: number, position: number): void;
  /**
   * Returns the positions of the rows in the job's new data file that a later record with the same key has replaced. They are in ascending
   * order.
   */
  listReplaced(): Uint32Array;
  /**
   * Returns the positions, in ascending order, of those rows of an existing file whose `_kafka_key` was passed to `note`. It reads only
   * that column.
   */
  findRows(file: ReadableFile, keyFieldId: number): Uint32Array;
}

export interface ParquetFiles {
  createWriter(schema: TableSchema): FileWriter;
  createKeyChanges(): KeyChanges;
  /** Merges files that have the same columns. Their rows keep their order. Returns undefined if no row is left. */
  merge(files: readonly ReadableFile[], dead: DeadRows): WrittenFile | undefined;
  /** Reads Iceberg's position deletes, including those that other engines write. */
  readDeletes(file: ReadableFile): DeadRows;
  writeDeletes(dead: DeadRows): WrittenFile;
}
