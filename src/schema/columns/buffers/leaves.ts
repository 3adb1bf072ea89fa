/**
 * Buffers for the Parquet columns of primitive type. `../row-group.ts` describes how their values are laid out. The code assumes a
 * little-endian machine.
 */
import { isUtf8 } from "node:buffer";
import { multiply, toNumber } from "../longs.ts";
import { BadRecord, Column, FIRST_CAPACITY, isOversized, type RowState, resized } from "./column.ts";

/** The length up to which copying bytes in a loop is faster than `subarray` and `set`. */
const SHORT_BYTES = 128;
const HIGH_BITS = 0x80808080 | 0;
const product = { high: 0 };
const encoder = new TextEncoder();

/** Bytes to copy into a column, both as a Uint8Array and as a DataView. The DataView lets short values be copied four bytes at a time. */
export interface Source {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

export function toSource(bytes: Uint8Array): Source {
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
}

/** A column of booleans, numbers or times. Its type may be wider than that of the values it receives, such as a long column for ints. */
export class FixedColumn extends Column {
  readonly width: number;
  #bytes: Uint8Array;
  #words: Int32Array;
  #floats: Float32Array;
  #doubles: Float64Array;

  constructor(state: RowState, width: number) {
    super(state, width);
    this.width = width;
    this.#bytes = new Uint8Array(FIRST_CAPACITY * width);
    this.#words = new Int32Array(this.#bytes.buffer);
    this.#floats = new Float32Array(this.#bytes.buffer);
    this.#doubles = new Float64Array(this.#bytes.buffer);
  }

  get values(): Uint8Array {
    return this.#bytes.subarray(0, this.count * this.width);
  }

  /** Returns the first value of an int or long column. It is exact up to 2^53, and NaN if there is no value. */
  getFirstInteger(): number {
    if (this.count === 0) return Number.NaN;
    return this.width === 8 ? toNumber(this.#words[0]!, this.#words[1]!) : this.#words[0]!;
  }

  addBoolean(position: number, value: boolean): void {
    const index = this.claim(position);
    this.#bytes[index] = value ? 1 : 0;
  }

  addInt(position: number, value: number): void {
    if (this.width === 8) this.addLong(position, value, value >> 31);
    else {
      const index = this.claim(position);
      this.#words[index] = value;
    }
  }

  /** Adds a 64-bit integer, given as two halves. */
  addLong(position: number, low: number, high: number): void {
    const at = 2 * this.claim(position);
    this.#words[at] = low;
    this.#words[at + 1] = high;
  }

  /**
   * Adds the 64-bit integer `value * factor + rest` without using a bigint. `value` must be a safe integer. `factor` and `rest` must be at
   * most a million.
   */
  addProduct(position: number, value: number, factor: number, rest: number): void {
    this.addLong(position, multiply(value, factor, rest, product), product.high);
  }

  /** Adds a float or a double. */
  addFloat(position: number, value: number): void {
    const index = this.claim(position);
    if (this.width === 8) this.#doubles[index] = value;
    else this.#floats[index] = value;
  }

  /** Adds a decimal. Its unscaled 128-bit value is given as four 32-bit words, the least significant first. */
  addWords(position: number, first: number, second: number, third: number, fourth: number): void {
    const at = 4 * this.claim(position);
    const words = this.#words;
    words[at] = first;
    words[at + 1] = second;
    words[at + 2] = third;
    words[at + 3] = fourth;
  }

  /** Adds a long or a decimal, which must fit the column. */
  addBigInt(position: number, value: bigint): void {
    const wordCount = this.width / 4;
    const at = wordCount * this.claim(position);
    for (let word = 0; word < wordCount; word++) this.#words[at + word] = Number(BigInt.asIntN(32, value >> BigInt(32 * word)));
  }

  getStart(index: number): number {
    return index * this.width;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  protected override resize(capacity: number): void {
    super.resize(capacity);
    // The byte size is rounded up to a multiple of 8, so that a Float64Array can view the buffer.
    this.#bytes = resized(this.#bytes, this.count * this.width, 8 * Math.ceil((capacity * this.width) / 8));
    this.#words = new Int32Array(this.#bytes.buffer);
    this.#floats = new Float32Array(this.#bytes.buffer);
    this.#doubles = new Float64Array(this.#bytes.buffer);
  }

  protected truncateContent(): void {}

  protected moveContent(first: number, kept: readonly number[]): void {
    const { width } = this;
    for (const [place, index] of kept.entries()) this.#bytes.copyWithin((first + place) * width, index * width, (index + 1) * width);
  }
}

/** A column of strings or binary values. */
export class BytesColumn extends Column {
  #bytes = new Uint8Array(8 * FIRST_CAPACITY);
  #view = new DataView(this.#bytes.buffer);
  #ends = new Uint32Array(FIRST_CAPACITY);
  #length = 0;

  constructor(state: RowState) {
    super(state, Uint32Array.BYTES_PER_ELEMENT);
  }

  get values(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  get ends(): Uint32Array {
    return this.#ends.subarray(0, this.count);
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  getStart(index: number): number {
    return index === 0 ? 0 : this.#ends[index - 1]!;
  }

  addBytes(position: number, source: Source, start: number, end: number): void {
    this.#copy(source, start, end);
    this.#close(position, end - start);
  }

  /** Returns false, and adds nothing, if the bytes are not UTF-8. */
  tryAddUtf8(position: number, source: Source, start: number, end: number): boolean {
    if ((this.#copy(source, start, end) & HIGH_BITS) !== 0 && !isUtf8(source.bytes.subarray(start, end))) return false;
    this.#close(position, end - start);
    return true;
  }

  addUtf8(position: number, source: Source, start: number, end: number): void {
    if (!this.tryAddUtf8(position, source, start, end)) throw new BadRecord("A string is not valid UTF-8.");
  }

  /** Adds a JavaScript string, encoded as UTF-8. A lone surrogate becomes U+FFFD. */
  addText(position: number, text: string): void {
    this.#reserve(Buffer.byteLength(text));
    this.#close(position, encoder.encodeInto(text, this.#bytes.subarray(this.#length)).written);
  }

  override clear(): void {
    super.clear();
    this.#length = 0;
  }

  protected override resize(capacity: number): void {
    super.resize(capacity);
    this.#ends = resized(this.#ends, this.count, capacity);
  }

  protected override trim(): void {
    super.trim();
    if (isOversized(this.#bytes.length, this.#length)) this.#resizeBytes(2 * this.#length);
  }

  protected truncateContent(): void {
    this.#length = this.getStart(this.count);
  }

  protected moveContent(first: number, kept: readonly number[]): void {
    const ranges = kept.map((index) => [this.getStart(index), this.getStart(index + 1)] as const);
    this.#length = this.getStart(first);
    for (const [place, [start, end]] of ranges.entries()) {
      this.#bytes.copyWithin(this.#length, start, end);
      this.#length += end - start;
      this.#ends[first + place] = this.#length;
    }
  }

  /**
   * Appends the bytes to the column's buffer, and checks while copying whether they are ASCII. They are ASCII if the result has none of the
   * bits in `HIGH_BITS`. A value longer than `SHORT_BYTES` is not checked, and the result is then `HIGH_BITS`.
   */
  #copy(source: Source, start: number, end: number): number {
    this.#reserve(end - start);
    if (end - start > SHORT_BYTES) {
      this.#bytes.set(source.bytes.subarray(start, end), this.#length);
      return HIGH_BITS;
    }
    const { view } = source;
    const target = this.#view;
    let bits = 0;
    let from = start | 0;
    let to = this.#length | 0;
    for (; from + 4 <= end; from += 4, to += 4) {
      const word = view.getInt32(from, true);
      target.setInt32(to, word, true);
      bits |= word;
    }
    for (; from < end; from++, to++) {
      const byte = view.getUint8(from);
      target.setUint8(to, byte);
      bits |= byte;
    }
    return bits;
  }

  #reserve(length: number): void {
    const needed = this.#length + length;
    if (needed > this.#bytes.length) this.#resizeBytes(Math.max(needed, 2 * this.#bytes.length));
  }

  #resizeBytes(capacity: number): void {
    this.#bytes = resized(this.#bytes, this.#length, capacity);
    this.#view = new DataView(this.#bytes.buffer);
  }

  #close(position: number, length: number): void {
    const index = this.claim(position);
    this.#length += length;
    this.#ends[index] = this.#length;
    this.state.sizeBytes += length;
  }
}
