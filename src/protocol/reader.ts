/**
 * Reads Kafka's wire types from one frame. Every read is checked against `limit` first, so a truncated or hostile frame causes only a
 * DecodeError. No memory is allocated for a length that exceeds the rest of the frame.
 *
 * The limits are those of Apache Kafka 4.4: 1,000,000 elements in an array, 10,000 tagged fields in a section, and 32,767 bytes in a
 * string. Bytes, records and unknown tagged fields are returned as views of the frame's memory.
 *
 * See https://kafka.apache.org/protocol#protocol_types for the wire types, and KIP-482 for flexible versions and tagged fields.
 */

import { getInt8, getInt16, getInt32 } from "./big-endian.ts";
import { DecodeError, TooLargeError } from "./codec-error.ts";
import type { UnknownTaggedField } from "./field-types.ts";
import { decodeText, findName, findUuid, MAX_NAME_BYTES } from "./known-names.ts";
import { toStoredName } from "./name-prefix.ts";
import { estimateTagCost } from "./own-tags.ts";

export const MAX_ARRAY_ELEMENTS = 1_000_000;
export const MAX_TAGGED_FIELDS = 10_000;
export const MAX_STRING_BYTES = 0x7fff;
/** The memory that is charged for an item of a request. It covers the decoded item, the handler's work, and an entry of the response. */
export const ITEM_BYTES = 1024;
export const ZERO_UUID = "AAAAAAAAAAAAAAAAAAAAAA";

/** Scratch space for 8-byte values, which only a DataView can decode. */
const wide = new DataView(new ArrayBuffer(8));

export class Reader {
  readonly bytes: Uint8Array;
  /** Next byte to read, an index into `bytes`. */
  pos: number;
  /** One past the last byte that may be read. */
  limit: number;
  /**
   * The name prefix of the client's tenant, such as "shop.", or "" without a tenant. Request codecs add it to the names of topics, groups,
   * transactions and users.
   */
  namePrefix = "";
  /** The estimated memory of the items and strings so far. An array counts when its length is read. */
  costBytes = 0;
  itemBytes = ITEM_BYTES;
  /** A read that takes `costBytes` beyond this throws a TooLargeError. */
  maxCostBytes = Number.POSITIVE_INFINITY;

  constructor(bytes: Uint8Array, pos = 0, limit = bytes.length) {
    if (pos < 0 || pos > limit || limit > bytes.length) throw new DecodeError(`range ${pos}..${limit} is outside ${bytes.length} bytes`);
    this.bytes = bytes;
    this.pos = pos;
    this.limit = limit;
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

  #charge(bytes: number): void {
    this.costBytes += bytes;
    if (this.costBytes > this.maxCostBytes) throw new TooLargeError(this.maxCostBytes);
  }

  #takeWide(): DataView {
    const start = this.#take(8);
    wide.setInt32(0, getInt32(this.bytes, start));
    wide.setInt32(4, getInt32(this.bytes, start + 4));
    return wide;
  }

  #truncated(length: number): DecodeError {
    return new DecodeError(`truncated: ${length} bytes wanted at ${this.pos}, ${this.remaining} left`);
  }

  readBool(): boolean {
    return getInt8(this.bytes, this.#take(1)) !== 0;
  }

  readInt8(): number {
    return getInt8(this.bytes, this.#take(1));
  }

  readInt16(): number {
    return getInt16(this.bytes, this.#take(2));
  }

  readUint16(): number {
    return this.readInt16() & 0xffff;
  }

  readInt32(): number {
    return getInt32(this.bytes, this.#take(4));
  }

  readInt64(): bigint {
    const view = this.#takeWide();
    // -1 and -2 are returned as constants, because any other bigint allocates an object. Many requests have one of them for each partition.
    if (view.getInt32(0) === -1 && view.getInt32(4) === -1) return -1n;
    if (view.getInt32(0) === -1 && view.getInt32(4) === -2) return -2n;
    return view.getBigInt64(0);
  }

  readFloat64(): number {
    return this.#takeWide().getFloat64(0);
  }

  /** Reads a uuid, and returns it as 22 characters of base64url, like Kafka's Uuid.toString. */
  readUuid(): string {
    return findUuid(this.bytes, this.#take(16));
  }

  /** Unsigned varint of at most five bytes; the value is below 2^32. */
  readUvarint(): number {
    let pos = this.pos;
    const limit = this.limit;
    let value = 0;
    for (let shift = 0; shift <= 28; shift += 7) {
      if (pos >= limit) throw this.#truncated(pos - this.pos + 1);
      const byte = this.bytes[pos++]!;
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
      const byte = this.bytes[this.#take(1)]!;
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
    // A character may take two bytes, and error messages repeat names.
    this.#charge(4 * length);
    return (length <= MAX_NAME_BYTES ? findName(this.bytes, start, end) : undefined) ?? decodeText(this.bytes, start, end, "utf8");
  }

  toStoredName(name: string): string;
  toStoredName(name: string | null): string | null;
  toStoredName(name: string | null): string | null {
    if (this.namePrefix === "" || name === null) return name;
    const stored = toStoredName(this.namePrefix, name);
    // The name with the tenant's prefix must still fit into a string of Kafka's protocol. It is encoded again when the request is forwarded
    // to another broker, or when the name is written to an internal topic.
    if (stored.length > MAX_STRING_BYTES / 3 && Buffer.byteLength(stored) > MAX_STRING_BYTES)
      throw new DecodeError(`a name has more than ${MAX_STRING_BYTES} bytes with the prefix of its tenant`);
    return stored;
  }

  toStoredNames(names: string[]): string[] {
    return this.namePrefix === "" ? names : names.map((name) => this.toStoredName(name));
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

  /**
   * Reads the length of a non-nullable array. Each element takes at least one byte, so a length above the number of remaining bytes is
   * invalid.
   */
  readArrayLength(field: string): number {
    const length = this.readNullableArrayLength(field);
    if (length < 0) throw nullField(field);
    return length;
  }

  /** Reads the number of an array's elements, or -1 for a null array. */
  readNullableArrayLength(field: string): number {
    const length = this.readInt32();
    return length < 0 ? -1 : this.#checkedElements(length, field);
  }

  readCompactArrayLength(field: string): number {
    const length = this.readUvarint() - 1;
    if (length < 0) throw nullField(field);
    return this.#checkedElements(length, field);
  }

  /** Reads the number of a compact array's elements, or -1 for a null array. */
  readCompactNullableArrayLength(field: string): number {
    const length = this.readUvarint() - 1;
    return length < 0 ? -1 : this.#checkedElements(length, field);
  }

  #checkedElements(length: number, field: string): number {
    if (length > this.remaining) throw new DecodeError(`array ${field} of ${length} elements in ${this.remaining} bytes`);
    if (length > MAX_ARRAY_ELEMENTS) throw new DecodeError(`array ${field} of ${length} elements: more than ${MAX_ARRAY_ELEMENTS}`);
    this.#charge(length * this.itemBytes);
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
    if (count > 0) this.#charge(count * this.itemBytes);
    return count;
  }

  /** Reads a tagged field's size, and returns the position at which its data ends. */
  readTagEnd(): number {
    const size = this.readUvarint();
    if (size > this.remaining) throw this.#truncated(size);
    return this.pos + size;
  }

  /** Throws unless the data of a known tagged field, which was just read, has taken exactly its stated size. */
  expectTagEnd(tag: number, end: number): void {
    if (this.pos !== end) throw new DecodeError(`tagged field ${tag} ends at ${this.pos}, its size says ${end}`);
  }

  readUnknownTag(tag: number, end: number): UnknownTaggedField {
    this.#charge(estimateTagCost(tag, end - this.pos));
    return { tag, data: this.readRaw(end - this.pos) };
  }

  /** Reads the tagged fields of a struct whose definition has none. Returns undefined if the section is empty. */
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

function nullField(field: string): DecodeError {
  return new DecodeError(`non-nullable field ${field} was serialized as null`);
}
