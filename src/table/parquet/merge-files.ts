/**
 * Merges Parquet files, and leaves out their deleted rows. Neighbouring row groups become one, until their decoded size reaches a limit.
 * That limit also bounds the memory, however well the rows compress.
 */
import { assert } from "../../base/assert.ts";
import type { ChunkPlace, ParquetAddon, ParquetColumn } from "../../native/parquet-addon.ts";
import { FOOTER_BOUND_BYTES, NewFile } from "./file-writer.ts";
import { damaged, decode, OpenedFile, type StoredGroup } from "./opened-file.ts";
import type { DeadRows, ReadableFile, WrittenFile } from "./parquet-files.ts";
import { isRising } from "./positions.ts";

export const GROUP_RAW_BYTES = 32 * 1024 ** 2;
/**
 * The estimated memory in bytes that a merge needs for each column chunk of its input, besides the chunk's data. The native addon keeps
 * about 500 bytes of metadata for each.
 */
const CHUNK_OVERHEAD_BYTES = 512;
const VALUE_BYTES = { BOOLEAN: 1, INT32: 4, INT64: 8, INT96: 12, FLOAT: 4, DOUBLE: 8, BYTE_ARRAY: 4, FIXED_LEN_BYTE_ARRAY: 16 } as const;

export function mergeFiles(addon: ParquetAddon, files: readonly ReadableFile[], dead: DeadRows): WrittenFile | undefined {
  let merger: Merger | undefined;
  for (const file of files) {
    let rest = dead.get(file.path) ?? new Uint32Array();
    assert(isRising(rest), "dead rows do not rise", file.path);
    if ((rest.at(-1) ?? -1) >= file.rowCount) throw damaged(file.path, `a position delete names row ${rest.at(-1)} of ${file.rowCount}`);
    if (rest.length === file.rowCount) continue;
    const opened = new OpenedFile(addon, file);
    merger ??= new Merger(addon, opened);
    for (const group of opened.groups) {
      const next = rest.findIndex((row) => row >= group.firstRow + group.rowCount);
      const inGroup = rest.subarray(0, next < 0 ? rest.length : next).map((row) => row - group.firstRow);
      rest = rest.subarray(inGroup.length);
      if (inGroup.length < group.rowCount) merger.add(opened, group, inGroup);
    }
  }
  return merger?.finish();
}

class Merger {
  readonly #file: NewFile;
  /** The URIs of the input files that contribute to the row group which is being built. An error message names them. */
  readonly #paths = new Set<string>();
  #rowCount = 0;
  #rawBytes = 0;

  constructor(addon: ParquetAddon, first: OpenedFile) {
    if (first.columns.some((column) => column.fieldId === undefined)) throw damaged(first.path, "a column has no field id");
    this.#file = new NewFile(addon, addon.Writer.withSchemaOf(first.footer, FOOTER_BOUND_BYTES));
  }

  add(source: OpenedFile, group: StoredGroup, dead: Uint32Array): void {
    let [start, end, rawBytes] = [Number.POSITIVE_INFINITY, 0, 0];
    for (const [index, column] of source.columns.entries()) {
      const place = source.getPlace(group, index);
      start = Math.min(start, place.start);
      end = Math.max(end, place.start + place.sizeBytes);
      rawBytes += estimateRawBytes(column, place);
    }
    if (this.#rowCount > 0 && this.#rawBytes + rawBytes > GROUP_RAW_BYTES) this.#endGroup();
    const bytes = source.read(start, end);
    decode(source.path, () => this.#file.writer.addPart(source.footer, group.index, bytes, start, dead));
    this.#paths.add(source.path);
    this.#rowCount += group.rowCount - dead.length;
    this.#rawBytes += rawBytes;
  }

  finish(): WrittenFile {
    this.#endGroup();
    return this.#file.finish("rows");
  }

  #endGroup(): void {
    decode([...this.#paths].join(" or "), () => this.#file.endGroup(this.#rowCount));
    this.#paths.clear();
    this.#rowCount = 0;
    this.#rawBytes = 0;
  }
}

function estimateRawBytes(column: ParquetColumn, place: ChunkPlace): number {
  const decoded = place.levelCount * VALUE_BYTES[column.physical] + (place.byteArrayBytes ?? 0);
  return CHUNK_OVERHEAD_BYTES + Math.max(decoded, place.uncompressedBytes, place.sizeBytes);
}
