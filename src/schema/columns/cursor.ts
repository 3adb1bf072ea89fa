/**
 * A read position in the bytes of a record, with methods that read the varints and fixed-size numbers of Avro and Protobuf. One cursor is
 * reused for all records.
 */
import { BadRecord } from "./buffers/column.ts";

export class Cursor {
  bytes: Uint8Array = new Uint8Array(0);
  view: DataView = new DataView(this.bytes.buffer);
  at = 0;
  /** The end of the record. `bytes` continues after it with other records. */
  end = 0;
  /** The upper 32 bits of the 64-bit integer that was read last. The method that read it has returned the lower 32 bits. */
  high = 0;
  #source = this.bytes;
  #buffer: Buffer = Buffer.alloc(0);

  reset(bytes: Uint8Array, start: number, end: number): void {
    // `| 0` keeps the positions 32-bit integers. If the runtime stored them as doubles, all decoding would run at half the speed.
    this.at = start | 0;
    this.end = end | 0;
    if (bytes === this.#source) return;
    this.#source = bytes;
    this.bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Skips `size` bytes, and returns the previous position. */
  advance(size: number): number {
    const { at } = this;
    if (size > this.end - at) throw new BadRecord("The record ends too early.");
    this.at = (at + size) | 0;
    return at;
  }

  readVarint(): number {
    const { at } = this;
    if (at >= this.end || this.bytes[at]! >= 0x80) return this.#readLongVarint();
    this.at = at + 1;
    this.high = 0;
    return this.bytes[at]!;
  }

  readZigzag(): number {
    const low = this.readVarint();
    const { high } = this;
    const sign = -(low & 1);
    this.high = (high >>> 1) ^ sign;
    return ((low >>> 1) | (high << 31)) ^ sign;
  }

  readFixed32(): number {
    return this.view.getInt32(this.advance(4), true);
  }

  readFixed64(): number {
    const at = this.advance(8);
    this.high = this.view.getInt32(at + 4, true);
    return this.view.getInt32(at, true);
  }

  readFloat(): number {
    return this.view.getFloat32(this.advance(4), true);
  }

  readDouble(): number {
    return this.view.getFloat64(this.advance(8), true);
  }

  /**
   * Skips a field whose 64-bit length was just read. `low` has the lower 32 bits of that length. Returns the position of the first skipped
   * byte.
   */
  advanceByLength(low: number): number {
    if (this.high !== 0 || low < 0) throw new BadRecord("A length is negative or too large.");
    return this.advance(low);
  }

  /** Returns the bytes from `start` to the cursor. */
  getView(start: number): Buffer {
    return this.#buffer.subarray(start, this.at);
  }

  /** Decodes the text from `start` to `end`, which defaults to the cursor. */
  getText(start: number, end = this.at): string {
    return this.#buffer.toString("utf8", start, end);
  }

  #readLongVarint(): number {
    const { bytes, end } = this;
    let { at } = this;
    let low = 0;
    let high = 0;
    for (let shift = 0; at < end; shift += 7) {
      const byte = bytes[at++]!;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      if (shift >= 28) high |= shift === 28 ? bits >> 4 : bits << (shift - 32);
      if (shift === 63 && byte > 1) throw new BadRecord("An integer has more than 64 bits.");
      if (byte >= 0x80) continue;
      this.at = at;
      this.high = high;
      return low;
    }
    throw new BadRecord("The record ends too early.");
  }
}
