/**
 * The second Rust addon (native/parquet/src/bindings.rs), which only the workers of tables load. Every call blocks, keeps no reference to
 * its arguments, and throws an Error for wrong input. Row groups and columns are named by their index.
 */
import { loadLibrary } from "./load-library.ts";

export type PhysicalType = "BOOLEAN" | "INT32" | "INT64" | "INT96" | "FLOAT" | "DOUBLE" | "BYTE_ARRAY" | "FIXED_LEN_BYTE_ARRAY";

/** A group has `childCount`, and its children follow it. Any other node has `physical`. */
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

/** A chunk is one column of one row group. */
export interface ChunkPlace {
  readonly start: number;
  readonly sizeBytes: number;
  readonly uncompressedBytes: number;
  /** The sum of the lengths of its strings or binary values. */
  readonly byteArrayBytes?: number;
  readonly levelCount: number;
}

export interface ChunkStatistics {
  readonly nullCount?: number;
  readonly nanCount?: number;
  /** In Parquet's plain encoding. The addon writes none for a chunk with a NaN. */
  readonly min?: Buffer;
  readonly max?: Buffer;
}

/** Unsigned numbers of 32 bits. */
export type NumberBytes = Buffer;

/** The arguments that describe a set of keys. The number of positions is a power of two, and at least twice that of the keys. */
export type KeySet = readonly [bytes: Uint8Array, ends: Uint32Array, positions: Uint32Array];

export interface Footer {
  listColumns(): ParquetColumn[];
  listRowCounts(): number[];
  getPlace(group: number, column: number): ChunkPlace;
  getStatistics(group: number, column: number): ChunkStatistics;
  /** Returns the rows of the row group whose value is in the set, in ascending order. */
  findKeys(group: number, column: number, chunk: Uint8Array, ...keys: KeySet): NumberBytes;
  /** The positions of each path, in the order of their rows. */
  groupPositions(
    group: number,
    pathColumn: number,
    paths: Uint8Array,
    positionColumn: number,
    positions: Uint8Array,
  ): { path: string; positions: NumberBytes }[];
}

/** A row group consists either of all its columns in their order, or of parts. After an error the writer is of no use. */
export interface Writer {
  addColumn(
    definitionLevels: Int16Array,
    repetitionLevels: Int16Array | undefined,
    values: Uint8Array,
    ends: Uint32Array | undefined,
  ): void;
  /** A required column of strings. Each text fills as many rows as its count says. */
  addRuns(texts: readonly string[], counts: Uint32Array): void;
  /**
   * Adds a row group from a file with the same schema. `bytes` begin at `start` in that file. `dead` is in ascending order, and counts
   * within the group.
   */
  addPart(footer: Footer, group: number, bytes: Uint8Array, start: number, dead: Uint32Array): void;
  /** Both return the next bytes of the file. */
  endGroup(rowCount: number): Buffer;
  finish(): Buffer;
}

export interface ParquetAddon {
  /** `bytes` are the file's metadata, without the 8 bytes after it. */
  readonly Footer: new (
    bytes: Uint8Array,
  ) => Footer;
  /** The statistics cut longer strings and binary values to `boundBytes`. */
  readonly Writer: {
    withSchema(nodes: readonly SchemaNode[], boundBytes?: number): Writer;
    withSchemaOf(footer: Footer, boundBytes?: number): Writer;
  };
  /** Fills the positions. Returns the indexes of the keys that occur again later, in no order. */
  indexKeys(...keys: KeySet): NumberBytes;
}

let loaded: ParquetAddon | undefined;

/** A worker calls it before it is confined. Throws Trouble "addon-missing" or "addon-unloadable". */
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
