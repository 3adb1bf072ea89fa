/**
 * The Rust addon for Parquet files (native/parquet/src/bindings.rs). Only the worker processes that write tables load it. Every call
 * blocks, keeps no reference to its arguments, and throws an Error for wrong input. Row groups and columns are identified by their index.
 */
import { loadLibrary } from "./load-library.ts";

export type PhysicalType = "BOOLEAN" | "INT32" | "INT64" | "INT96" | "FLOAT" | "DOUBLE" | "BYTE_ARRAY" | "FIXED_LEN_BYTE_ARRAY";

/** One node of a Parquet schema, in a flat list. A group node has `childCount`, and its children follow it. A leaf has `physical`. */
export interface SchemaNode {
  readonly name: string;
  readonly fieldId?: number;
  readonly repetition: "REQUIRED" | "OPTIONAL" | "REPEATED";
  readonly physical?: PhysicalType;
  readonly logical?: "string" | "date" | "timestamp" | "timestamptz" | "decimal" | "list" | "map";
  readonly childCount?: number;
  readonly precision?: number;
  readonly scale?: number;
  readonly length?: number;
}

export interface ParquetColumn {
  readonly path: readonly string[];
  readonly fieldId?: number;
  readonly physical: PhysicalType;
  /** Parquet's `ConvertedType`, such as "UTF8", "DECIMAL" or "NONE". */
  readonly converted: string;
  readonly maxDefinition: number;
  readonly maxRepetition: number;
}

/** The position and the sizes of a Parquet column chunk, which is one column of one row group. */
export interface ChunkPlace {
  readonly start: number;
  readonly sizeBytes: number;
  readonly uncompressedBytes: number;
  /** The total length of the string or binary values in the column chunk. */
  readonly byteArrayBytes?: number;
  readonly levelCount: number;
}

export interface ChunkStatistics {
  readonly nullCount?: number;
  readonly nanCount?: number;
  /**
   * The minimum value of the column chunk, in Parquet's plain encoding. `max` has the same encoding. The addon writes neither of them for a
   * column chunk that contains a NaN.
   */
  readonly min?: Buffer;
  readonly max?: Buffer;
}

/** A buffer that contains unsigned 32-bit numbers. `viewNumbers` reads it. */
export type NumberBytes = Buffer;

/**
 * A hash set of keys, as three arrays. `bytes` has the keys one after the other, `ends` has the end of each key in `bytes`, and `positions`
 * is the hash table. The table's length is a power of two, and at least twice the number of keys.
 */
export type KeySet = readonly [bytes: Uint8Array, ends: Uint32Array, positions: Uint32Array];

export interface Footer {
  listColumns(): ParquetColumn[];
  listRowCounts(): number[];
  getPlace(group: number, column: number): ChunkPlace;
  getStatistics(group: number, column: number): ChunkStatistics;
  /**
   * Searches one column of a row group for the values in the set `keys`. `chunk` is the bytes of that column chunk. Returns the indexes of
   * the matching rows, in ascending order.
   */
  findKeys(group: number, column: number, chunk: Uint8Array, ...keys: KeySet): NumberBytes;
  /**
   * Reads one row group of a file of position deletes. Returns the deleted row positions for each data file's path, in the order of the
   * rows.
   */
  groupPositions(
    group: number,
    pathColumn: number,
    paths: Uint8Array,
    positionColumn: number,
    positions: Uint8Array,
  ): { path: string; positions: NumberBytes }[];
}

/**
 * Writes a Parquet file. Each row group is built either from all its columns in their order, or from existing row groups (`addPart`). After
 * an error the writer must not be used.
 */
export interface Writer {
  addColumn(
    definitionLevels: Int16Array,
    repetitionLevels: Int16Array | undefined,
    values: Uint8Array,
    ends: Uint32Array | undefined,
  ): void;
  /** Adds a required string column from runs of equal values. `texts[i]` is repeated for `counts[i]` rows. */
  addRuns(texts: readonly string[], counts: Uint32Array): void;
  /**
   * Copies a row group from a file with the same schema, without its deleted rows. `bytes` begin at position `start` of that file. `dead`
   * has the indexes of the deleted rows within the row group, in ascending order.
   */
  addPart(footer: Footer, group: number, bytes: Uint8Array, start: number, dead: Uint32Array): void;
  /** `endGroup` completes the current row group, and `finish` completes the file. Each returns the bytes to append to the Parquet file. */
  endGroup(rowCount: number): Buffer;
  finish(): Buffer;
}

export interface ParquetAddon {
  /**
   * Parses the footer of a Parquet file. `bytes` is the file's metadata, without the 8 bytes (length and magic) at the very end of the
   * file.
   */
  readonly Footer: new (
    bytes: Uint8Array,
  ) => Footer;
  /** Creates a writer for a Parquet file. In the column statistics, string and binary values are truncated to `boundBytes`. */
  readonly Writer: {
    withSchema(nodes: readonly SchemaNode[], boundBytes?: number): Writer;
    withSchemaOf(footer: Footer, boundBytes?: number): Writer;
  };
  /**
   * Builds the hash table (`positions`) of a set of keys. Returns the indexes of the keys that have a duplicate later in the set, in no
   * particular order.
   */
  indexKeys(...keys: KeySet): NumberBytes;
}

let loaded: ParquetAddon | undefined;

/**
 * Loads the Parquet addon. A worker process must call this before it enters its sandbox. Throws Trouble "addon-missing" or
 * "addon-unloadable".
 */
export function loadParquetAddon(): ParquetAddon {
  loaded ??= loadLibrary("parquet.bin", findPath) as ParquetAddon;
  return loaded;
}

export function viewNumbers({ buffer, byteOffset, length }: NumberBytes): Uint32Array {
  return new Uint32Array(buffer, byteOffset, length / Uint32Array.BYTES_PER_ELEMENT);
}

function findPath(): string {
  const file: typeof import("./parquet-file.ts") = require("./parquet-file.ts");
  return file.parquetAddonPath;
}
