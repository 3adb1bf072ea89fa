/**
 * Reads Kafka's wire types from one frame. Every read is checked against `limit` before it happens, so that a truncated or hostile
 * frame gives a DecodeError and nothing else; nothing is allocated by a length that the rest of the frame could not hold.
 * Bounds as Apache Kafka 4.4: arrays of at most 1,000,000 elements, at most 10,000 tagged fields in a section, strings of at
 * most 32,767 bytes. Views (bytes, records, unknown tagged fields) share the frame's memory.
 *
 * Wire types: https://kafka.apache.org/protocol#protocol_types; flexible versions and tagged fields: KIP-482.
 */

import { DecodeError } from "./codec-error.ts";
import type { UnknownTaggedField } from "./field-types.ts";

export const MAX_ARRAY_ELEMENTS = 1_000_000;
export const MAX_TAGGED_FIELDS = 10_000;
export const MAX_STRING_BYTES = 0x7fff;
const ASCII_SCAN_BYTES = 64;
const BASE64URL = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
export const ZERO_UUID = "AAAAAAAAAAAAAAAAAAAAAA";

export class Reader {
  readonly bytes: Uint8Array;
  /** Next byte to read, an index into `bytes`. */
  pos: number;
  /** One past the last byte that may be read. */
  limit: number;
  readonly #view: DataView;
  readonly #buffer: Buffer;

  constructor(bytes: Uint8Array, pos = 0, limit = bytes.length) {
    if (pos < 0 || pos > limit || limit > bytes.length) throw new DecodeError(`range ${pos}..${limit} is outside ${bytes.length} bytes`);
    this.bytes = bytes;
    this.pos = pos;
    this.limit = limit;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get remaining(): number {
    return this.limit - this.pos;
  }

  /** Throws unless the frame has been read to its end. */
  expectEnd(): void {
    if (this.pos !== this.limit) throw new DecodeError(`${this.limit - this.pos} bytes left over at ${this.pos}`);
  }

  /** Moves past `length` bytes and returns where they began. */
  #take(length: number): number {
    const start = this.pos;
    if (length > this.limit - start) throw this.#truncated(length);
    this.pos = start + length;
    return start;
  }

  #truncated(length: number): DecodeError {
    return new DecodeError(`truncated: ${length} bytes wanted at ${this.pos}, ${this.remaining} left`);
  }

  readBool(): boolean {
    return this.#view.getInt8(this.#take(1)) !== 0;
  }

  readInt8(): number {
    return this.#view.getInt8(this.#take(1));
  }

  readInt16(): number {
    return this.#view.getInt16(this.#take(2));
  }

  readUint16(): number {
    return this.#view.getUint16(this.#take(2));
  }

  readInt32(): number {
    return this.#view.getInt32(this.#take(4));
  }

  readUint32(): number {
    return this.#view.getUint32(this.#take(4));
  }

  readInt64(): bigint {
    return this.#view.getBigInt64(this.#take(8));
  }

  /** An int64 whose sender must keep it within 53 bits; DecodeError otherwise. */
  readInt64Number(): number {
    const start = this.#take(8);
    const value = this.#view.getInt32(start) * 0x1_0000_0000 + this.#view.getUint32(start + 4);
    if (!Number.isSafeInteger(value)) throw new DecodeError(`int64 at ${start} is beyond 53 bits`);
    return value;
  }

  readFloat64(): number {
    return this.#view.getFloat64(this.#take(8));
  }

  /** 22 characters, base64url (Kafka's Uuid.toString). */
  readUuid(): string {
    const start = this.#take(16);
    const view = this.#view;
    if (view.getInt32(start) === 0 && view.getInt32(start + 4) === 0 && view.getInt32(start + 8) === 0 && view.getInt32(start + 12) === 0) {
      return ZERO_UUID;
    }
    return uuidText(view, start);
  }

  /** Unsigned varint of at most five bytes; the value is below 2^32. */
  readUvarint(): number {
    let pos = this.pos;
    const limit = this.limit;
    let value = 0;
    for (let shift = 0; shift <= 28; shift += 7) {
      if (pos >= limit) throw this.#truncated(pos - this.pos + 1);
      const byte = this.#view.getUint8(pos++);
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.pos = pos;
        return value >>> 0;
      }
    }
    throw new DecodeError(`varint at ${this.pos} is longer than five bytes`);
  }

  /** Zigzag varint, an int32. */
  readVarint(): number {
    const value = this.readUvarint();
    return (value >>> 1) ^ -(value & 1);
  }

  /** Zigzag varlong, an int64. */
  readVarlong(): bigint {
    let value = 0n;
    for (let shift = 0n; shift <= 63n; shift += 7n) {
      const byte = this.#view.getUint8(this.#take(1));
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) {
        value = BigInt.asUintN(64, value);
        return (value >> 1n) ^ -(value & 1n);
      }
    }
    throw new DecodeError(`varlong before ${this.pos} is longer than ten bytes`);
  }

  readString(field: string): string {
    const length = this.readInt16();
    if (length < 0) throw nullField(field);
    return this.#utf8(length, field);
  }

  readNullableString(field: string): string | null {
    const length = this.readInt16();
    return length < 0 ? null : this.#utf8(length, field);
  }

  readCompactString(field: string): string {
    const length = this.readUvarint() - 1;
    if (length < 0) throw nullField(field);
    return this.#utf8(length, field);
  }

  readCompactNullableString(field: string): string | null {
    const length = this.readUvarint() - 1;
    return length < 0 ? null : this.#utf8(length, field);
  }

  #utf8(length: number, field: string): string {
    if (length > MAX_STRING_BYTES) throw new DecodeError(`string ${field} has invalid length ${length}`);
    const start = this.#take(length);
    const end = start + length;
    // Bun makes a latin1 string six times faster than a utf8 one; nearly every name is ASCII.
    return length <= ASCII_SCAN_BYTES && this.#isAscii(start, end)
      ? this.#buffer.toString("latin1", start, end)
      : this.#buffer.toString("utf8", start, end);
  }

  #isAscii(start: number, end: number): boolean {
    for (let i = start; i < end; i++) if (this.#view.getUint8(i) > 0x7f) return false;
    return true;
  }

  readBytes(field: string): Uint8Array {
    const length = this.readInt32();
    if (length < 0) throw nullField(field);
    return this.readRaw(length);
  }

  readNullableBytes(): Uint8Array | null {
    const length = this.readInt32();
    return length < 0 ? null : this.readRaw(length);
  }

  readCompactBytes(field: string): Uint8Array {
    const length = this.readUvarint() - 1;
    if (length < 0) throw nullField(field);
    return this.readRaw(length);
  }

  readCompactNullableBytes(): Uint8Array | null {
    const length = this.readUvarint() - 1;
    return length < 0 ? null : this.readRaw(length);
  }

  /** A view of the next `length` bytes. */
  readRaw(length: number): Uint8Array {
    const start = this.#take(length);
    return this.bytes.subarray(start, start + length);
  }

  /** Number of elements; each takes at least one byte, so more than the bytes left cannot be meant. */
  readArrayLength(field: string): number {
    const length = this.readNullableArrayLength(field);
    if (length < 0) throw nullField(field);
    return length;
  }

  /** -1 for null. */
  readNullableArrayLength(field: string): number {
    const length = this.readInt32();
    return length < 0 ? -1 : this.#checkedElements(length, field);
  }

  readCompactArrayLength(field: string): number {
    const length = this.readUvarint() - 1;
    if (length < 0) throw nullField(field);
    return this.#checkedElements(length, field);
  }

  /** -1 for null. */
  readCompactNullableArrayLength(field: string): number {
    const length = this.readUvarint() - 1;
    return length < 0 ? -1 : this.#checkedElements(length, field);
  }

  #checkedElements(length: number, field: string): number {
    if (length > this.remaining) throw new DecodeError(`array ${field} of ${length} elements in ${this.remaining} bytes`);
    if (length > MAX_ARRAY_ELEMENTS) throw new DecodeError(`array ${field} of ${length} elements: more than ${MAX_ARRAY_ELEMENTS}`);
    return length;
  }

  readInt32Array(length: number): number[] {
    if (length * 4 > this.remaining) throw this.#truncated(length * 4);
    const values: number[] = [];
    for (let i = 0; i < length; i++) values.push(this.readInt32());
    return values;
  }

  readInt16Array(length: number): number[] {
    if (length * 2 > this.remaining) throw this.#truncated(length * 2);
    const values: number[] = [];
    for (let i = 0; i < length; i++) values.push(this.readInt16());
    return values;
  }

  readInt8Array(length: number): number[] {
    const values: number[] = [];
    for (let i = 0; i < length; i++) values.push(this.readInt8());
    return values;
  }

  readInt64Array(length: number): bigint[] {
    if (length * 8 > this.remaining) throw this.#truncated(length * 8);
    const values: bigint[] = [];
    for (let i = 0; i < length; i++) values.push(this.readInt64());
    return values;
  }

  readUuidArray(length: number): string[] {
    if (length * 16 > this.remaining) throw this.#truncated(length * 16);
    const values: string[] = [];
    for (let i = 0; i < length; i++) values.push(this.readUuid());
    return values;
  }

  readStringArray(length: number, field: string): string[] {
    const values: string[] = [];
    for (let i = 0; i < length; i++) values.push(this.readString(field));
    return values;
  }

  readCompactStringArray(length: number, field: string): string[] {
    const values: string[] = [];
    for (let i = 0; i < length; i++) values.push(this.readCompactString(field));
    return values;
  }

  /** Number of tagged fields in the section that begins here. */
  readTagCount(): number {
    const count = this.readUvarint();
    if (count > MAX_TAGGED_FIELDS) throw new DecodeError(`${count} tagged fields: more than ${MAX_TAGGED_FIELDS}`);
    return count;
  }

  /** Reads a tagged field's size and returns the position just behind its data. */
  readTagEnd(): number {
    const size = this.readUvarint();
    if (size > this.remaining) throw this.#truncated(size);
    return this.pos + size;
  }

  /** After the data of a known tagged field: it must have taken exactly its stated size. */
  expectTagEnd(tag: number, end: number): void {
    if (this.pos !== end) throw new DecodeError(`tagged field ${tag} ends at ${this.pos}, its size says ${end}`);
  }

  readUnknownTag(tag: number, end: number): UnknownTaggedField {
    return { tag, data: this.readRaw(end - this.pos) };
  }

  /** A tagged-field section of a struct whose definition has no tagged field. Undefined when it is empty. */
  readUnknownTags(): UnknownTaggedField[] | undefined {
    const count = this.readTagCount();
    if (count === 0) return undefined;
    const fields: UnknownTaggedField[] = [];
    for (let i = 0; i < count; i++) {
      const tag = this.readUvarint();
      fields.push(this.readUnknownTag(tag, this.readTagEnd()));
    }
    return fields;
  }
}

const uuidScratch = Buffer.alloc(22);

/** Four times as fast as Buffer's own base64url. */
function uuidText(view: DataView, start: number): string {
  let out = 0;
  for (let at = start; at < start + 15; at += 3) {
    const bits = (view.getUint16(at) << 8) | view.getUint8(at + 2);
    uuidScratch[out++] = BASE64URL.charCodeAt(bits >>> 18);
    uuidScratch[out++] = BASE64URL.charCodeAt((bits >>> 12) & 63);
    uuidScratch[out++] = BASE64URL.charCodeAt((bits >>> 6) & 63);
    uuidScratch[out++] = BASE64URL.charCodeAt(bits & 63);
  }
  const last = view.getUint8(start + 15);
  uuidScratch[out++] = BASE64URL.charCodeAt(last >>> 2);
  uuidScratch[out] = BASE64URL.charCodeAt((last & 3) << 4);
  return uuidScratch.toString("latin1");
}

function nullField(field: string): DecodeError {
  return new DecodeError(`non-nullable field ${field} was serialized as null`);
}
