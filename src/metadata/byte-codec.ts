/**
 * Writes and reads the primitive values of the metadata formats. Fixed-size integers are little-endian. Varints are unsigned LEB128, up to
 * 2^53. Strings are UTF-8 with a length prefix, and Kafka UUIDs take 16 bytes.
 *
 * A reader throws DamagedBytes when it runs past the end or finds an impossible value. The caller adds the object's key to the error.
 */
import { AssertionFailure, assert, assertSafe } from "../base/assert.ts";

export class DamagedBytes extends Error {
  override readonly name = "DamagedBytes";
}

const TWO_32 = 0x1_0000_0000;
const MAX_INT32 = 0x7fff_ffff;
const MAX_VARINT_BYTES = 8;
const KEPT_VIEWS = 128;
const UUID_TEXT = { alphabet: "base64url", omitPadding: true } as const;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });
const MAX_SHARED_STRINGS = 4_096;
const sharedStrings = new Map<string, string>();

export class ByteWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;
  /**
   * Caches views of the buffer's first bytes, indexed by their length. When an upload is recorded in the metadata, three short values are
   * encoded and hashed for each partition. Creating a new view for each value would cost more than hashing it.
   */
  #shortViews: (Uint8Array | undefined)[] = [];
  /** The UUID that was written last is cached with its bytes, because the same topic id is often written many times in a row. */
  #lastUuid = "";
  #lastUuidBytes: Uint8Array = new Uint8Array(0);

  constructor(initialBytes = 256) {
    this.#bytes = new Uint8Array(initialBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns a copy of the bytes that were written. */
  finish(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  /** Returns the written bytes without copying them. The view is valid until the next write. */
  view(): Uint8Array {
    const length = this.#length;
    if (length >= KEPT_VIEWS) return this.#bytes.subarray(0, length);
    this.#shortViews[length] ??= this.#bytes.subarray(0, length);
    return this.#shortViews[length];
  }

  clear(): void {
    this.#length = 0;
  }

  u8(value: number): void {
    const at = this.#grow(1);
    this.#bytes[at] = value;
  }

  u32(value: number): void {
    const at = this.#grow(4);
    this.#view.setUint32(at, value, true);
  }

  u64(value: bigint): void {
    const at = this.#grow(8);
    this.#view.setBigUint64(at, value, true);
  }

  /** Writes a safe integer, which may be negative, as 8 bytes. */
  i64(value: number): void {
    if (!Number.isSafeInteger(value)) throw new AssertionFailure(`not a safe integer: ${value}`);
    const at = this.#grow(8);
    const high = Math.floor(value / TWO_32);
    this.#view.setUint32(at, value - high * TWO_32, true);
    this.#view.setInt32(at + 4, high, true);
  }

  varint(value: number): void {
    let rest = assertSafe(value, "varint");
    let at = this.#grow(MAX_VARINT_BYTES);
    const bytes = this.#bytes;
    for (; rest > MAX_INT32; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80;
    for (rest |= 0; rest >= 0x80; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
    bytes[at] = rest;
    this.#length = at + 1;
  }

  boolean(value: boolean): void {
    this.u8(value ? 1 : 0);
  }

  raw(bytes: Uint8Array): void {
    const at = this.#grow(bytes.length);
    this.#bytes.set(bytes, at);
  }

  /** Appends a few bytes of `source`. For a few bytes, a loop is cheaper than creating a view for `raw`. */
  copy(source: Uint8Array, start: number, end: number): void {
    let at = this.#grow(end - start);
    const bytes = this.#bytes;
    for (let index = start; index < end; index++) bytes[at++] = source[index]!;
  }

  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.raw(bytes);
  }

  string(value: string): void {
    if (!this.#tryShortAscii(value)) this.bytes(encoder.encode(value));
  }

  /** Writes a short ASCII string without allocating an array. Returns false, and writes nothing, for any other string. */
  #tryShortAscii(value: string): boolean {
    const { length } = value;
    if (length >= 0x80) return false;
    const at = this.#grow(1 + length);
    const bytes = this.#bytes;
    bytes[at] = length;
    for (let index = 0; index < length; index++) {
      const code = value.charCodeAt(index);
      if (code >= 0x80) {
        this.#length = at;
        return false;
      }
      bytes[at + 1 + index] = code;
    }
    return true;
  }

  /** Writes a UUID, given as 22 characters of base64url, as 16 bytes. */
  uuid(value: string): void {
    if (value !== this.#lastUuid) {
      const bytes = Buffer.from(value, "base64url");
      assert(bytes.length === 16, `not a 22-character UUID: ${value}`);
      this.#lastUuid = value;
      this.#lastUuidBytes = bytes;
    }
    const at = this.#grow(16);
    for (let index = 0; index < 16; index++) this.#bytes[at + index] = this.#lastUuidBytes[index]!;
  }

  setU32(at: number, value: number): void {
    this.#view.setUint32(at, value, true);
  }

  /** Reserves `bytes` bytes and returns their position. The buffer may be replaced, so read `#bytes` and `#view` only after this call. */
  #grow(bytes: number): number {
    const at = this.#length;
    const needed = at + bytes;
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
      larger.set(this.#bytes);
      this.#bytes = larger;
      this.#shortViews = [];
      this.#view = new DataView(larger.buffer);
    }
    this.#length = needed;
    return at;
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #end: number;
  #at: number;
  /** A Buffer over the same memory as `#bytes`. It is used to decode ASCII strings. */
  #buffer: Buffer | undefined;
  /** The UUID that was read last is cached with its position in the buffer, because the same topic id often occurs many times in a row. */
  #lastUuid = "";
  #lastUuidAt = -1;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#at = start;
    this.#end = end;
  }

  get position(): number {
    return this.#at;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  u8(): number {
    return this.#view.getUint8(this.#take(1));
  }

  u32(): number {
    return this.#view.getUint32(this.#take(4), true);
  }

  u64(): bigint {
    return this.#view.getBigUint64(this.#take(8), true);
  }

  i64(): number {
    const at = this.#take(8);
    const value = this.#view.getInt32(at + 4, true) * TWO_32 + this.#view.getUint32(at, true);
    if (!Number.isSafeInteger(value)) throw new DamagedBytes(`integer out of range: ${value}`);
    return value;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (let index = 0; index < 8; index++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
      scale *= 0x80;
    }
    throw new DamagedBytes("varint out of range");
  }

  /**
   * Reads the length of a list whose items take at least `minItemBytes` each. Throws if the remaining bytes cannot hold that number of
   * items.
   */
  count(minItemBytes: number): number {
    const count = this.varint();
    if (count * minItemBytes > this.remaining) throw new DamagedBytes(`count ${count} exceeds the bytes left`);
    return count;
  }

  boolean(): boolean {
    const value = this.u8();
    if (value > 1) throw new DamagedBytes(`not a boolean: ${value}`);
    return value === 1;
  }

  /** Reads `length` bytes and returns a copy of them. */
  raw(length: number): Uint8Array {
    const at = this.#take(length);
    return this.#bytes.slice(at, at + length);
  }

  bytes(): Uint8Array {
    return this.raw(this.count(1));
  }

  string(): string {
    const length = this.count(1);
    const start = this.#take(length);
    const bytes = this.#bytes;
    let allBits = 0;
    for (let at = start; at < start + length; at++) allBits |= bytes[at]!;
    if (allBits < 0x80) {
      this.#buffer ??= Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      return this.#buffer.toString("latin1", start, start + length);
    }
    try {
      return decoder.decode(bytes.subarray(start, start + length));
    } catch {
      throw new DamagedBytes("text is not UTF-8");
    }
  }

  /**
   * Reads a string and interns it, so that equal strings share one copy in memory. It is meant for values such as a WAL id, which can occur
   * millions of times in the metadata.
   */
  sharedString(): string {
    const text = this.string();
    if (sharedStrings.size >= MAX_SHARED_STRINGS) sharedStrings.clear();
    return sharedStrings.getOrInsert(text, text);
  }

  uuid(): string {
    const at = this.#take(16);
    let isSame = this.#lastUuidAt >= 0;
    for (let offset = 0; offset < 16 && isSame; offset += 4) {
      isSame = this.#view.getInt32(at + offset) === this.#view.getInt32(this.#lastUuidAt + offset);
    }
    if (!isSame) this.#lastUuid = this.#bytes.subarray(at, at + 16).toBase64(UUID_TEXT);
    this.#lastUuidAt = at;
    return this.#lastUuid;
  }

  /** Appends to `writer` the bytes between `start` and the current read position. */
  copyRead(start: number, writer: ByteWriter): void {
    writer.copy(this.#bytes, start, this.#at);
  }

  expectEnd(): void {
    if (this.#at !== this.#end) throw new DamagedBytes(`${this.#end - this.#at} bytes too many`);
  }

  #take(length: number): number {
    const at = this.#at;
    if (length > this.#end - at) throw new DamagedBytes(`ends ${length - (this.#end - at)} bytes early`);
    this.#at = at + length;
    return at;
  }
}
