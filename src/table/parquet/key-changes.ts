/**
 * Collects the keys that one job writes to an Iceberg upsert table, in one byte array. The native addon builds a hash set of them when it
 * is first needed.
 */
import { assert } from "../../base/assert.ts";
import { type KeySet, type ParquetAddon, viewNumbers } from "../../native/parquet-addon.ts";
import { decode, OpenedFile } from "./opened-file.ts";
import type { KeyChanges, ReadableFile } from "./parquet-files.ts";
import { concatPositions } from "./positions.ts";

const FIRST_CAPACITY = 1024;
/** The key length up to which copying byte by byte is faster than `subarray` and `set`. */
const SHORT_KEY_BYTES = 48;
/**
 * The number of hash table slots for each key. The table is at most a quarter full, so that most lookups of absent keys end at a free slot.
 */
const CELLS_PER_KEY = 4;

export class NotedKeys implements KeyChanges {
  readonly #addon: ParquetAddon;
  #bytes = new Uint8Array(FIRST_CAPACITY);
  #ends = new Uint32Array(FIRST_CAPACITY);
  #positions = new Int32Array(FIRST_CAPACITY);
  #count = 0;
  #usedBytes = 0;
  #indexed: { readonly keys: KeySet; readonly replaced: Uint32Array } | undefined;

  constructor(addon: ParquetAddon) {
    this.#addon = addon;
  }

  get sizeBytes(): number {
    return this.#bytes.length + this.#ends.byteLength + this.#positions.byteLength + this.#countCells() * Uint32Array.BYTES_PER_ELEMENT;
  }

  note(bytes: Uint8Array, start: number, end: number, position: number): void {
    assert(start >= 0 && start <= end && end <= bytes.length, "a key lies outside its bytes", start, end);
    const used = this.#usedBytes;
    const length = end - start;
    if (used + length > this.#bytes.length) this.#bytes = copyInto(new Uint8Array(2 * (used + length)), this.#bytes);
    if (this.#count === this.#ends.length) {
      this.#ends = copyInto(new Uint32Array(2 * this.#count), this.#ends);
      this.#positions = copyInto(new Int32Array(2 * this.#count), this.#positions);
    }
    const target = this.#bytes;
    if (length > SHORT_KEY_BYTES) target.set(bytes.subarray(start, end), used);
    else for (let at = 0; at < length; at++) target[used + at] = bytes[start + at]!;
    this.#usedBytes += length;
    this.#ends[this.#count] = this.#usedBytes;
    this.#positions[this.#count++] = position;
    this.#indexed = undefined;
  }

  listReplaced(): Uint32Array {
    const withRow = this.#index().replaced.filter((key) => this.#positions[key]! >= 0);
    return withRow.map((key) => this.#positions[key]!).sort();
  }

  findRows(file: ReadableFile, keyFieldId: number): Uint32Array {
    if (this.#count === 0) return new Uint32Array();
    const { keys } = this.#index();
    const opened = new OpenedFile(this.#addon, file);
    const column = opened.findColumn(keyFieldId);
    const found = opened.groups.map((group) => {
      const chunk = opened.readChunk(group, column);
      const rows = decode(file.path, () => opened.footer.findKeys(group.index, column, chunk, ...keys));
      return viewNumbers(rows).map((row) => group.firstRow + row);
    });
    return concatPositions(found);
  }

  #countCells(): number {
    return 2 ** Math.ceil(Math.log2(CELLS_PER_KEY * Math.max(1, this.#count)));
  }

  #index(): { readonly keys: KeySet; readonly replaced: Uint32Array } {
    if (this.#indexed === undefined) {
      const keys = [this.#bytes, this.#ends.subarray(0, this.#count), new Uint32Array(this.#countCells())] as const;
      this.#indexed = { keys, replaced: viewNumbers(this.#addon.indexKeys(...keys)) };
    }
    return this.#indexed;
  }
}

function copyInto<Target extends Uint8Array | Uint32Array | Int32Array>(target: Target, content: ArrayLike<number>): Target {
  target.set(content);
  return target;
}
