/**
 * Writes Kafka's wire types. Small values go into one growing buffer. Record batches (a ByteSource, or a large Uint8Array) are not copied,
 * and become separate pieces of the output. So `finish` knows the exact size before any ByteSource is read.
 *
 * Invariant: a Uint8Array that is kept as a piece must not change until the response is sent.
 */

import { allocateUnfilled } from "../base/buffer-pool.ts";
import type { ByteSource } from "../base/byte-source.ts";
import { writeUuidBytes } from "../base/uuid-bytes.ts";
import { EncodeError, TooLargeError } from "./codec-error.ts";
import type { Records, UnknownTaggedField } from "./field-types.ts";
import { type LazyList, RepeatedList } from "./lists/lazy-list.ts";
import { toShortName } from "./name-prefix.ts";
import { MAX_STRING_BYTES } from "./reader.ts";

/** One part of an encoded message. A connection sends the parts in order. */
export type OutputPiece = Uint8Array | ByteSource;

export interface Output {
  readonly pieces: OutputPiece[];
  /** The total size of all pieces. It includes the frame's length prefix, if one was reserved. */
  readonly sizeBytes: number;
}

/** An error code other than NONE that was written into a response. `part` is the struct that has the code, such as a partition's entry. */
export interface WrittenError {
  readonly code: number;
  readonly part: object;
  /**
   * The structs that enclose the error, from the whole response inwards. The last one is `part` itself, or has `part` in one of its arrays.
   * It is set only for a response with deferred lists, which are written in steps.
   */
  readonly within?: readonly object[];
  /** How many more parts of the response have the same error code. They get no `WrittenError` of their own. */
  readonly repeats?: number;
}

/**
 * A list of structs that the codec has not written yet. The list and its length belong at the position `at`. `lists/write-lists.ts` writes
 * them later.
 */
export interface DeferredList {
  readonly at: number;
  /** The struct that has the list as a field. */
  readonly holder: object;
  readonly entries: readonly object[] | LazyList<object>;
  readonly write: (writer: Writer, entry: never, version: number) => void;
  readonly isCompact: boolean;
}

/** The size below which a Uint8Array is cheaper to copy than to send as a separate piece. */
const COPY_BELOW_BYTES = 4096;
const ASCII_LOOP_CHARS = 48;
/** Up to this size, a loop copies the bytes in less time than it takes to create a view of them. */
const LOOP_COPY_BYTES = 128;
const ALL_ENTRIES = 0x7fff_ffff;

export class Writer {
  #buffer: Buffer;
  #view: DataView;
  #pos = 0;
  /** The record batches that are sent without a copy, each with the position in the buffer at which it belongs. */
  #cuts: { readonly at: number; readonly piece: OutputPiece; readonly sizeBytes: number }[] | undefined;
  #externalBytes = 0;
  #framed = false;
  /**
   * The name prefix of the client's tenant, such as "shop.", or "" without a tenant. Response codecs remove it from the names of topics,
   * groups, transactions and users.
   */
  namePrefix = "";
  /** The error codes that were written into the response, or undefined if it has none. */
  errors: WrittenError[] | undefined;
  /**
   * The number of array entries that the codec may still write synchronously. A longer array is skipped, and added to `deferred`, to be
   * written later in steps. There is no limit by default. A caller that sets one must write the lists in `deferred`.
   */
  entriesLeft = ALL_ENTRIES;
  deferred: DeferredList[] | undefined;
  /** A write that needs a larger buffer throws a TooLargeError. */
  maxBytes = Number.POSITIVE_INFINITY;

  /** `initial` is the initial size of the buffer, or an existing buffer to write into. The output then refers to that buffer's memory. */
  constructor(initial: number | Buffer = 256) {
    this.#buffer = typeof initial === "number" ? Buffer.allocUnsafe(initial) : initial;
    this.#view = new DataView(this.#buffer.buffer, this.#buffer.byteOffset, this.#buffer.length);
  }

  /** The size of the output so far, including the record batches that are referenced instead of copied. */
  get sizeBytes(): number {
    return this.#pos + this.#externalBytes;
  }

  /** Reserves the 4-byte frame length, which `finish` fills in. It must be the first write. */
  reserveFrameLength(): void {
    if (this.#pos !== 0 || this.#cuts !== undefined) throw new EncodeError("the frame length comes first");
    this.#framed = true;
    this.writeInt32(0);
  }

  /** Fills in the frame length, and returns the output without a copy. The writer must not be used afterwards. */
  finish(): Output {
    this.#fillFrameLength();
    return this.#cut(false);
  }

  /**
   * Like `finish`, but the output is a copy, so the writer can be used again after `clear`. For a small output that costs much less than a
   * new writer.
   */
  finishCopy(): Output {
    this.#fillFrameLength();
    return this.#cut(true);
  }

  #getPiece(from: number, to: number, isCopy: boolean): Uint8Array {
    const buffer = this.#buffer;
    if (!isCopy) return buffer.subarray(from, to);
    const copy = new Uint8Array(to - from);
    if (copy.length > LOOP_COPY_BYTES) copy.set(buffer.subarray(from, to));
    else for (let at = 0; at < copy.length; at++) copy[at] = buffer[from + at]!;
    return copy;
  }

  clear(): void {
    this.#pos = 0;
    this.#cuts = undefined;
    this.#externalBytes = 0;
    this.#framed = false;
    this.errors = undefined;
    this.entriesLeft = ALL_ENTRIES;
    this.deferred = undefined;
  }

  /** Removes the bytes from position `at` on, and returns a copy of them. The writer must not hold any record batches by reference. */
  cutFrom(at: number): Uint8Array {
    const bytes = this.#getPiece(at, this.#pos, true);
    this.#pos = at;
    return bytes;
  }

  /**
   * Inserts bytes at the position `at`, and shifts the later bytes towards the end. The writer must not hold any record batches by
   * reference.
   */
  insert(at: number, bytes: Uint8Array): void {
    const end = this.#room(bytes.length);
    this.#buffer.copyWithin(at + bytes.length, at, end);
    this.#buffer.set(bytes, at);
  }

  get capacityBytes(): number {
    return this.#buffer.length;
  }

  #fillFrameLength(): void {
    if (this.#framed) this.#view.setInt32(0, this.sizeBytes - 4);
  }

  /**
   * Builds the output, in which parts of the writer's buffer alternate with record batches. With `isCopy`, each part of the buffer is
   * copied separately. Copying once and taking views would create an ArrayBuffer, which is extra work for the garbage collector.
   */
  #cut(isCopy: boolean): Output {
    if (this.deferred !== undefined) throw new EncodeError("a deferred list has not been written");
    const { sizeBytes } = this;
    if (this.#cuts === undefined) return { pieces: this.#pos === 0 ? [] : [this.#getPiece(0, this.#pos, isCopy)], sizeBytes };
    const pieces: OutputPiece[] = [];
    let from = 0;
    for (const cut of this.#cuts) {
      if (cut.at > from) pieces.push(this.#getPiece(from, cut.at, isCopy));
      pieces.push(cut.piece);
      from = cut.at;
    }
    if (this.#pos > from) pieces.push(this.#getPiece(from, this.#pos, isCopy));
    return { pieces, sizeBytes };
  }

  /** Returns the whole output as one array, for record values, tools and tests. Throws an EncodeError if a ByteSource is not in memory. */
  toBytes(): Uint8Array {
    const { pieces, sizeBytes } = this.finish();
    if (pieces.length === 1 && pieces[0] instanceof Uint8Array) return pieces[0];
    const bytes = allocateUnfilled(sizeBytes);
    let at = 0;
    for (const piece of pieces) {
      if (piece instanceof Uint8Array) bytes.set(piece, at);
      else if (!piece.tryCopy(0, piece.sizeBytes, bytes, at)) throw new EncodeError("records are not in memory");
      at += piece instanceof Uint8Array ? piece.length : piece.sizeBytes;
    }
    return bytes;
  }

  /** Makes room for `length` bytes, moves past them and returns where they begin. */
  #room(length: number): number {
    const start = this.#pos;
    const end = start + length;
    if (end > this.#buffer.length) this.#grow(end);
    this.#pos = end;
    return start;
  }

  #grow(neededBytes: number): void {
    if (neededBytes > this.maxBytes) throw new TooLargeError(this.maxBytes);
    const grown = Buffer.allocUnsafe(Math.min(Math.max(neededBytes, this.#buffer.length * 2), this.maxBytes));
    grown.set(this.#buffer.subarray(0, this.#pos));
    this.#buffer = grown;
    this.#view = new DataView(grown.buffer, grown.byteOffset, grown.length);
  }

  writeBool(value: boolean): void {
    this.writeInt8(value ? 1 : 0);
  }

  writeInt8(value: number): void {
    const at = this.#room(1);
    this.#view.setInt8(at, value);
  }

  writeInt16(value: number): void {
    const at = this.#room(2);
    this.#view.setInt16(at, value);
  }

  writeErrorCode(code: number, part: object): void {
    this.writeInt16(code);
    if (code === 0) return;
    this.errors ??= [];
    this.errors.push({ code, part });
  }

  writeUint16(value: number): void {
    const at = this.#room(2);
    this.#view.setUint16(at, value);
  }

  writeInt32(value: number): void {
    const at = this.#room(4);
    this.#view.setInt32(at, value);
  }

  writeUint32(value: number): void {
    const at = this.#room(4);
    this.#view.setUint32(at, value);
  }

  writeInt64(value: bigint): void {
    const at = this.#room(8);
    this.#view.setBigInt64(at, value);
  }

  writeFloat64(value: number): void {
    const at = this.#room(8);
    this.#view.setFloat64(at, value);
  }

  /** Writes a uuid, which is given as 22 characters of base64url. */
  writeUuid(value: string): void {
    const at = this.#room(16);
    if (!writeUuidBytes(this.#buffer, at, value)) throw new EncodeError(`not a uuid: ${value}`);
  }

  /** Writes an unsigned varint. `value` must be at least 0 and below 2^32. */
  writeUvarint(value: number): void {
    let rest = value >>> 0;
    let at = this.#room(uvarintSize(rest));
    while (rest > 0x7f) {
      this.#view.setUint8(at++, (rest & 0x7f) | 0x80);
      rest >>>= 7;
    }
    this.#view.setUint8(at, rest);
  }

  /** Zigzag varint of an int32. */
  writeVarint(value: number): void {
    this.writeUvarint((value << 1) ^ (value >> 31));
  }

  /** Zigzag varlong of an int64. */
  writeVarlong(value: bigint): void {
    let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n));
    while (rest > 0x7fn) {
      this.writeInt8(Number(rest & 0x7fn) | 0x80);
      rest >>= 7n;
    }
    this.writeInt8(Number(rest));
  }

  toShortName(name: string): string;
  toShortName(name: string | null): string | null;
  toShortName(name: string | null): string | null {
    return this.namePrefix === "" || name === null ? name : toShortName(this.namePrefix, name);
  }

  writeString(value: string, field: string): void {
    const length = utf8Length(value, field);
    this.writeInt16(length);
    this.#utf8(value, length);
  }

  writeNullableString(value: string | null, field: string): void {
    if (value === null) this.writeInt16(-1);
    else this.writeString(value, field);
  }

  writeCompactString(value: string, field: string): void {
    const length = utf8Length(value, field);
    this.writeUvarint(length + 1);
    this.#utf8(value, length);
  }

  writeCompactNullableString(value: string | null, field: string): void {
    if (value === null) this.writeUvarint(0);
    else this.writeCompactString(value, field);
  }

  #utf8(value: string, length: number): void {
    let at = this.#room(length);
    if (length !== value.length || length > ASCII_LOOP_CHARS) {
      this.#buffer.write(value, at, length, "utf8");
      return;
    }
    for (let i = 0; i < length; i++) this.#view.setUint8(at++, value.charCodeAt(i));
  }

  writeBytes(value: Uint8Array): void {
    this.writeInt32(value.length);
    this.writeRaw(value);
  }

  writeNullableBytes(value: Uint8Array | null): void {
    if (value === null) this.writeInt32(-1);
    else this.writeBytes(value);
  }

  writeCompactBytes(value: Uint8Array): void {
    this.writeUvarint(value.length + 1);
    this.writeRaw(value);
  }

  writeCompactNullableBytes(value: Uint8Array | null): void {
    if (value === null) this.writeUvarint(0);
    else this.writeCompactBytes(value);
  }

  /** Copies the bytes, without a length prefix. */
  writeRaw(value: Uint8Array): void {
    const at = this.#room(value.length);
    this.#buffer.set(value, at);
  }

  writeRecords(value: Records | null): void {
    if (value === null) {
      this.writeInt32(-1);
      return;
    }
    this.writeInt32(recordsSize(value));
    this.writePiece(value);
  }

  writeCompactRecords(value: Records | null): void {
    if (value === null) {
      this.writeUvarint(0);
      return;
    }
    this.writeUvarint(recordsSize(value) + 1);
    this.writePiece(value);
  }

  /**
   * Writes record batches without a length prefix. An array below COPY_BELOW_BYTES is copied into the buffer. Anything else is only
   * referenced, and becomes a separate piece of the output.
   */
  writePiece(value: Records): void {
    if (value instanceof Uint8Array && value.length < COPY_BELOW_BYTES) {
      this.writeRaw(value);
      return;
    }
    const sizeBytes = recordsSize(value);
    this.#cuts ??= [];
    this.#cuts.push({ at: this.#pos, piece: value, sizeBytes });
    this.#externalBytes += sizeBytes;
  }

  /** Writes the number of an array's elements. Pass -1 for a null array. */
  writeArrayLength(length: number): void {
    this.writeInt32(length);
  }

  /** Writes the number of a compact array's elements. Pass -1 for a null array. */
  writeCompactArrayLength(length: number): void {
    this.writeUvarint(length + 1);
  }

  writeListLength(length: number, isCompact: boolean): void {
    if (isCompact) this.writeCompactArrayLength(length);
    else this.writeArrayLength(length);
  }

  /**
   * Returns whether the codec may write this list at once, which is true for an array within `entriesLeft`. Otherwise the codec must call
   * `deferList`.
   */
  admitsList(entries: unknown): boolean {
    if (!Array.isArray(entries) || entries.length > this.entriesLeft) return false;
    this.entriesLeft -= entries.length;
    return true;
  }

  /**
   * Registers a list to be written later, in steps, at the current position. A `RepeatedList` is short, so it is written at once instead.
   */
  deferList(
    holder: object,
    entries: DeferredList["entries"] | RepeatedList<object>,
    write: DeferredList["write"],
    version: number,
    isCompact: boolean,
  ): void {
    const at = this.#pos;
    if (!(entries instanceof RepeatedList)) {
      this.deferred ??= [];
      this.deferred.push({ at, holder, entries, write, isCompact });
    } else if (entries.bytes !== undefined) this.writeRaw(entries.bytes);
    else {
      const { entriesLeft } = this;
      this.entriesLeft = ALL_ENTRIES;
      this.writeListLength(entries.entries.length, isCompact);
      for (const entry of entries.entries) write(this, entry as never, version);
      entries.bytes = this.#getPiece(at, this.#pos, true);
      this.entriesLeft = Math.max(0, entriesLeft - entries.entries.length);
    }
  }

  /** Begins a known tagged field. The caller then writes the field's data, and calls `endTag` with the returned position. */
  beginTag(tag: number): number {
    this.writeUvarint(tag);
    return this.#pos;
  }

  /** Ends a tagged field by inserting the size of its data before that data. `dataStart` is the position that `beginTag` has returned. */
  endTag(dataStart: number): void {
    const cuts = this.#cuts;
    if (cuts !== undefined && cuts.length > 0 && (cuts[cuts.length - 1]?.at ?? 0) >= dataStart) {
      throw new EncodeError("a tagged field cannot hold external records");
    }
    const length = this.#pos - dataStart;
    const prefix = uvarintSize(length);
    this.#room(prefix);
    this.#buffer.copyWithin(dataStart + prefix, dataStart, dataStart + length);
    this.#pos = dataStart;
    this.writeUvarint(length);
    this.#pos = dataStart + prefix + length;
  }

  /**
   * Writes the unknown tagged fields whose tag is below `belowTag`, starting at index `from`. The codec calls it before each known tag, so
   * that all tags are in ascending order. Returns the index of the first field that it has not written.
   */
  writeUnknownTags(fields: readonly UnknownTaggedField[], from: number, belowTag: number): number {
    let i = from;
    for (; i < fields.length; i++) {
      const field = fields[i]!;
      if (i > 0 && field.tag <= fields[i - 1]!.tag) throw new EncodeError(`unknown tagged field ${field.tag} is out of order`);
      if (field.tag === belowTag) throw new EncodeError(`tag ${field.tag} is known to this version`);
      if (field.tag > belowTag) break;
      this.writeUvarint(field.tag);
      this.writeUvarint(field.data.length);
      this.writeRaw(field.data);
    }
    return i;
  }

  /** Writes the whole tagged-field section of a struct that has no known tagged field. */
  writeTagSection(fields: readonly UnknownTaggedField[] | undefined): void {
    if (fields === undefined) {
      this.writeInt8(0);
      return;
    }
    this.writeUvarint(fields.length);
    this.writeUnknownTags(fields, 0, NO_TAG);
  }
}

/** A value above every valid tag. */
export const NO_TAG = 0x1_0000_0000;
export const NO_TAGS: readonly UnknownTaggedField[] = [];
export const NO_BYTES = new Uint8Array(0);

function recordsSize(value: Records): number {
  return value instanceof Uint8Array ? value.length : value.sizeBytes;
}

export function uvarintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  return value < 0x1000_0000 ? 4 : 5;
}

function utf8Length(value: string, field: string): number {
  const length = value.length <= ASCII_LOOP_CHARS && isAscii(value) ? value.length : Buffer.byteLength(value, "utf8");
  if (length > MAX_STRING_BYTES) throw new EncodeError(`string ${field} of ${length} bytes is too long to be serialized`);
  return length;
}

function isAscii(value: string): boolean {
  for (let i = 0; i < value.length; i++) if (value.charCodeAt(i) > 0x7f) return false;
  return true;
}
