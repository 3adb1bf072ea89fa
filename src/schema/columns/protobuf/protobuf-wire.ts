/** Reads and skips fields in Protobuf's wire format, for Iceberg columns. A tag is a field's number times 8, plus its wire type. */
import { WireType } from "@bufbuild/protobuf/wire";
import { MAX_DEPTH } from "../../limits.ts";
import { BadRecord } from "../buffers/column.ts";
import type { Cursor } from "../cursor.ts";

export function toTag(fieldNumber: number, wireType: WireType): number {
  return 8 * fieldNumber + wireType;
}

export function readTag(cursor: Cursor): number {
  const tag = cursor.readVarint() >>> 0;
  if (cursor.high !== 0 || tag < 8) throw new BadRecord("A tag is damaged.");
  return tag;
}

/**
 * Skips a length-delimited Protobuf value, which is a length followed by that many bytes. Returns the offset of the first byte after the
 * length.
 */
export function passBytes(cursor: Cursor): number {
  return cursor.advanceByLength(cursor.readVarint());
}

/**
 * Reads the length prefix of a Protobuf value, and limits the cursor to that value's bytes. Returns the previous `cursor.end`, which the
 * caller must restore afterwards.
 */
export function enterBytes(cursor: Cursor): number {
  const { end } = cursor;
  const start = passBytes(cursor);
  cursor.end = cursor.at;
  cursor.at = start;
  return end;
}

/** Skips a field. The cursor is after its tag. */
export function skipField(cursor: Cursor, tag: number, depth = 0): void {
  const wireType = tag & 7;
  if (wireType === WireType.Varint) cursor.readVarint();
  else if (wireType === WireType.LengthDelimited) passBytes(cursor);
  else if (wireType === WireType.Bit64 || wireType === WireType.Bit32) cursor.advance(wireType === WireType.Bit64 ? 8 : 4);
  else if (wireType === WireType.StartGroup) passGroup(cursor, toTag(tag >>> 3, WireType.EndGroup), depth + 1);
  else throw new BadRecord("A tag is damaged.");
}

/**
 * Skips the rest of a Protobuf group (proto2's delimited form of a nested message), including its end tag. Returns the offset of that end
 * tag.
 */
export function passGroup(cursor: Cursor, endTag: number, depth = 0): number {
  if (depth > MAX_DEPTH) throw new BadRecord(`The values of the record are nested more than ${MAX_DEPTH} levels deep.`);
  for (;;) {
    const { at } = cursor;
    const tag = readTag(cursor);
    if (tag === endTag) return at;
    skipField(cursor, tag, depth);
  }
}
