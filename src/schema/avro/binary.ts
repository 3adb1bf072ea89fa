/** The primitive values of Avro's binary encoding. Integers are zigzag varints, and floating-point numbers are little-endian. */
import { MAX_DECODED_BYTES } from "../limits.ts";
import { SchemaError } from "../schema.ts";

/**
 * Thrown for an invalid Avro value. The decoder or the encoder catches it, and adds the value's path. This class does not extend Error,
 * because a union may try many branches, and stack traces cost time.
 */
export class BadValue {
  readonly problem: string;

  constructor(problem: string) {
    this.problem = problem;
  }
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

export class BinaryReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = asBuffer(bytes);
  }

  get bytesLeft(): number {
    return this.#bytes.length - this.#at;
  }

  readByte(): number {
    return this.#bytes[this.#advance(1)]!;
  }

  /** Reads a long exactly. The result is a bigint if its encoding takes more than seven bytes. */
  readLong(): number | bigint {
    let low = 0;
    for (let weight = 1; weight < 2 ** 49; weight *= 128) {
      const byte = this.readByte();
      low += (byte & 0x7f) * weight;
      if (byte < 0x80) return low % 2 === 0 ? low / 2 : -(low + 1) / 2;
    }
    let zigzag = BigInt(low);
    for (let shift = 49n; shift < 64n; shift += 7n) {
      const byte = this.readByte();
      zigzag |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80 && zigzag >> 64n === 0n) return (zigzag >> 1n) ^ -(zigzag & 1n);
    }
    throw new BadValue("An integer has more than 64 bits.");
  }

  readInt(): number {
    const value = Number(this.readLong());
    if ((value | 0) !== value) throw new BadValue("An int has more than 32 bits.");
    return value;
  }

  readFloat(): number {
    return this.#bytes.readFloatLE(this.#advance(4));
  }

  readDouble(): number {
    return this.#bytes.readDoubleLE(this.#advance(8));
  }

  readFixed(size: number): Buffer {
    const start = this.#advance(size);
    return this.#bytes.subarray(start, start + size);
  }

  readBytes(): Buffer {
    const length = this.readLong();
    if (length < 0 || length > this.bytesLeft)
      throw new BadValue(`The length ${length} does not fit the ${this.bytesLeft} bytes that are left.`);
    return this.readFixed(Number(length));
  }

  #advance(size: number): number {
    if (size > this.bytesLeft) throw new BadValue("The record ends too early.");
    this.#at += size;
    return this.#at - size;
  }
}

export class BinaryWriter {
  /** The number of bytes written. Lowering it undoes the last writes. */
  length = 0;
  #bytes = Buffer.alloc(256);

  /** Returns a copy of what was written from `start` on. */
  copy(start = 0): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(start, this.length));
  }

  writeByte(byte: number): void {
    const at = this.#advance(1);
    this.#bytes[at] = byte;
  }

  /** Writes an Avro int or long. Pass a JavaScript `number` only for an int or a length, and a bigint for a full 64-bit value. */
  writeLong(value: number | bigint): void {
    if (typeof value === "number") {
      let zigzag = value < 0 ? -2 * value - 1 : 2 * value;
      for (; zigzag >= 0x80; zigzag = Math.floor(zigzag / 0x80)) this.writeByte((zigzag % 0x80) | 0x80);
      this.writeByte(zigzag);
      return;
    }
    let zigzag = (value << 1n) ^ (value >> 63n);
    for (; zigzag >= 0x80n; zigzag >>= 7n) this.writeByte(Number(zigzag & 0x7fn) | 0x80);
    this.writeByte(Number(zigzag));
  }

  writeFloat(value: number): void {
    const at = this.#advance(4);
    this.#bytes.writeFloatLE(value, at);
  }

  writeDouble(value: number): void {
    const at = this.#advance(8);
    this.#bytes.writeDoubleLE(value, at);
  }

  writeFixed(bytes: Uint8Array): void {
    const at = this.#advance(bytes.length);
    this.#bytes.set(bytes, at);
  }

  writeBytes(bytes: Uint8Array): void {
    this.writeLong(bytes.length);
    this.writeFixed(bytes);
  }

  /**
   * Reserves `size` bytes at the end of the output, and returns the offset at which they begin. It may replace `#bytes` with a larger
   * buffer, so read that field only after the call.
   */
  #advance(size: number): number {
    const start = this.length;
    if (start + size > MAX_DECODED_BYTES) throw new SchemaError(`The encoded record has more than ${MAX_DECODED_BYTES} bytes.`);
    if (start + size > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], Math.min(2 * (start + size), MAX_DECODED_BYTES));
    this.length += size;
    return start;
  }
}
