/**
 * A stored Parquet file whose footer has been read and compared with its manifest entry.
 *
 * | Bytes | Content |
 * |---|---|
 * | 4 | `PAR1` |
 * | any | the row groups, each with one chunk for each column |
 * | any | the metadata |
 * | 4 | the length of the metadata, little-endian |
 * | 4 | `PAR1` |
 */
import { escapeControls, messageOf, nonRetryable, type Trouble } from "../../base/trouble.ts";
import type { ChunkPlace, Footer, ParquetAddon, ParquetColumn } from "../../native/parquet-addon.ts";
import type { ReadableFile } from "./parquet-files.ts";

const MAGIC = "PAR1";
export const TRAILER_BYTES = 8;
/** The size of the first read from the file's end. It covers most footers, and small files as a whole. */
const TAIL_BYTES = 256 * 1024;
const MAX_FOOTER_BYTES = 32 * 1024 ** 2;
/** The maximum number of rows in a Parquet file. Row numbers are stored in arrays of unsigned 32-bit integers. */
const MAX_ROWS = 2 ** 32 - 1;
const MAX_PROBLEM_LENGTH = 300;

export interface StoredGroup {
  readonly index: number;
  readonly firstRow: number;
  readonly rowCount: number;
}

/** Returns the size of the footer, including the trailer. `tail` is the end of a file. */
export const getFooterBytes = (tail: Buffer): number => tail.readUInt32LE(tail.length - TRAILER_BYTES) + TRAILER_BYTES;

export function damaged(what: string, problem: string): Trouble {
  return nonRetryable(
    "table-file-damaged",
    escapeControls(`${what} cannot be read: ${problem.slice(0, MAX_PROBLEM_LENGTH)}`),
    "restore the file, or rebuild the table from the log with `weir table drop TOPIC`",
  );
}

/** Runs `call`, which uses the native Parquet addon on the file named `what`. Any error is rethrown with the code "table-file-damaged". */
export function decode<Value>(what: string, call: () => Value): Value {
  try {
    return call();
  } catch (error) {
    throw damaged(what, messageOf(error));
  }
}

export class OpenedFile {
  readonly path: string;
  readonly footer: Footer;
  readonly columns: readonly ParquetColumn[];
  /** The row groups, without the empty ones. */
  readonly groups: StoredGroup[] = [];
  readonly #file: ReadableFile;
  readonly #tail: Buffer;
  readonly #footerStart: number;

  constructor(addon: ParquetAddon, file: ReadableFile) {
    const { path, sizeBytes } = file;
    this.path = path;
    this.#file = file;
    this.#check(sizeBytes >= MAGIC.length + TRAILER_BYTES, "it is too short for a Parquet file");
    this.#tail = this.#request(Math.max(0, sizeBytes - TAIL_BYTES), sizeBytes);
    this.#check(this.#tail.subarray(-MAGIC.length).toString("latin1") === MAGIC, "it does not end like a Parquet file");
    const footerBytes = getFooterBytes(this.#tail);
    this.#check(footerBytes <= Math.min(MAX_FOOTER_BYTES, sizeBytes - MAGIC.length), `its footer claims ${footerBytes} bytes`);
    this.#footerStart = sizeBytes - footerBytes;
    const metadata = this.read(this.#footerStart, sizeBytes - TRAILER_BYTES);
    this.footer = decode(path, () => new addon.Footer(metadata));
    this.columns = decode(path, () => this.footer.listColumns());
    let firstRow = 0;
    for (const [index, rowCount] of this.footer.listRowCounts().entries()) {
      this.#check(rowCount >= 0 && firstRow + rowCount <= MAX_ROWS, `a row group claims ${rowCount} rows`);
      if (rowCount > 0) this.groups.push({ index, firstRow, rowCount });
      firstRow += rowCount;
    }
    this.#check(firstRow === file.rowCount, `it has ${firstRow} rows, and its manifest says ${file.rowCount}`);
  }

  findColumn(fieldId: number): number {
    const index = this.columns.findIndex((column) => column.fieldId === fieldId);
    const isOnly = index >= 0 && index === this.columns.findLastIndex((column) => column.fieldId === fieldId);
    this.#check(isOnly, `it does not have exactly one column with the field id ${fieldId}`);
    return index;
  }

  getPlace(group: StoredGroup, column: number): ChunkPlace {
    const place = decode(this.path, () => this.footer.getPlace(group.index, column));
    this.#check(place.start >= MAGIC.length && place.start + place.sizeBytes <= this.#footerStart, "a column lies outside the file");
    return place;
  }

  readChunk(group: StoredGroup, column: number): Uint8Array {
    const { start, sizeBytes } = this.getPlace(group, column);
    return this.read(start, start + sizeBytes);
  }

  read(start: number, end: number): Uint8Array {
    this.#check(start < end, "a part of it is empty");
    const tailStart = this.#file.sizeBytes - this.#tail.length;
    return start >= tailStart ? this.#tail.subarray(start - tailStart, end - tailStart) : this.#request(start, end);
  }

  #request(start: number, end: number): Buffer {
    const bytes = this.#file.read(start, end);
    this.#check(bytes.length === end - start, "it is shorter than its manifest says");
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  #check(condition: boolean, problem: string): void {
    if (!condition) throw damaged(this.path, problem);
  }
}
