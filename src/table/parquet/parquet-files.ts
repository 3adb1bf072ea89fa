/** The interface for writing, merging and scanning Parquet files. All calls block. A damaged file is the Trouble "table-file-damaged". */
import type { RowGroup } from "../../schema/columns/row-group.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { FileStats } from "../files/data-file.ts";

export interface WrittenFile extends FileStats {
  readonly bytes: Uint8Array;
}

/** A file in the store. Each read is a request, so there should be few. */
export interface ReadableFile {
  readonly path: string;
  readonly sizeBytes: number;
  readonly rowCount: number;
  /** Later reads do not change the result. */
  read(start: number, end: number): Uint8Array;
}

export interface FileWriter {
  /** The size of the row groups so far, encoded and compressed. */
  readonly sizeBytes: number;
  /** It keeps no reference to the group's arrays. */
  add(group: RowGroup): void;
  finish(): WrittenFile;
}

/** By the URI of a file: the positions of its dead rows, rising. */
export type DeadRows = ReadonlyMap<string, Uint32Array>;

/** The keys of one job, in the order of their records. */
export interface KeyChanges {
  /** The memory that it takes. */
  readonly sizeBytes: number;
  /** `position` is the new row's in the job's file, or -1 for a deletion. */
  note(bytes: Uint8Array, start: number, end: number, position: number): void;
  /** The rows of the job's file that a later record of the job has replaced, rising. */
  listReplaced(): Uint32Array;
  /** The rows of an earlier file whose `_kafka_key` was noted, rising. It reads only that column. */
  findRows(file: ReadableFile, keyFieldId: number): Uint32Array;
}

export interface ParquetFiles {
  createWriter(schema: TableSchema): FileWriter;
  createKeyChanges(): KeyChanges;
  /** The files have the same columns. Their rows keep their order. Undefined: no row is left. */
  merge(files: readonly ReadableFile[], dead: DeadRows): WrittenFile | undefined;
  /** Iceberg's position deletes, also as other engines write them. */
  readDeletes(file: ReadableFile): DeadRows;
  writeDeletes(dead: DeadRows): WrittenFile;
}
