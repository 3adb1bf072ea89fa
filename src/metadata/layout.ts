/**
 * A layout describes the binary encoding of a value. One declaration yields the encoder, the decoder and the TypeScript type. Integers and
 * strings are encoded as in `byte-codec.ts`.
 *
 * **The fields of a struct are stored in the order of their declaration**, without names or separators.
 */
import type { ByteReader, ByteWriter } from "./byte-codec.ts";

export interface Layout<Value> {
  /**
   * The fewest bytes that an encoded value can take. A reader uses this to reject a list that claims more items than the remaining bytes
   * can hold.
   */
  readonly minBytes: number;
  write(writer: ByteWriter, value: Value): void;
  /** Reads one value. Throws DamagedBytes if the bytes are invalid. */
  read(reader: ByteReader): Value;
}

export type ValueOf<Of> = Of extends { read(reader: ByteReader): infer Value } ? Value : never;
export type Fields = Readonly<Record<string, Layout<unknown>>>;

export const VARINT: Layout<number> = { minBytes: 1, write: (w, value) => w.varint(value), read: (r) => r.varint() };
export const U32: Layout<number> = { minBytes: 4, write: (w, value) => w.u32(value), read: (r) => r.u32() };
export const I64: Layout<number> = { minBytes: 8, write: (w, value) => w.i64(value), read: (r) => r.i64() };
export const FLAG: Layout<boolean> = { minBytes: 1, write: (w, value) => w.boolean(value), read: (r) => r.boolean() };
export const STRING: Layout<string> = { minBytes: 1, write: (w, value) => w.string(value), read: (r) => r.string() };
/** Encodes an ordinary string, but lets equal decoded strings share one copy in memory. It is for fields with few distinct values. */
export const SHARED_STRING: Layout<string> = { ...STRING, read: (r) => r.sharedString() };
export const BYTES: Layout<Uint8Array> = { minBytes: 1, write: (w, value) => w.bytes(value), read: (r) => r.bytes() };
export const UUID: Layout<string> = { minBytes: 16, write: (w, value) => w.uuid(value), read: (r) => r.uuid() };

/** Returns the binary encoding for an optional value: one byte that says whether the value is present, followed by the value if it is. */
export function optional<Value>(layout: Layout<Value>): Layout<Value | undefined> {
  return {
    minBytes: 1,
    write(w, value) {
      w.boolean(value !== undefined);
      if (value !== undefined) layout.write(w, value);
    },
    read: (r) => (r.boolean() ? layout.read(r) : undefined),
  };
}

/** Returns the binary encoding for a list: the number of items as a varint, followed by the items. */
export function list<Item>(item: Layout<Item>): Layout<readonly Item[]> {
  return {
    minBytes: 1,
    write(w, items) {
      w.varint(items.length);
      for (const each of items) item.write(w, each);
    },
    read: (r) => readList(r, item.minBytes, item.read),
  };
}

export function struct<Of extends Fields>(fields: Of): Layout<{ readonly [Name in keyof Of]: ValueOf<Of[Name]> }> {
  const parts = Object.entries(fields).map(([name, layout]) => ({ name, layout }));
  return {
    minBytes: parts.reduce((sum, { layout }) => sum + layout.minBytes, 0),
    write(w, value) {
      for (const { name, layout } of parts) layout.write(w, value[name]);
    },
    read(r) {
      const value: Record<string, unknown> = {};
      for (const { name, layout } of parts) value[name] = layout.read(r);
      return value as { [Name in keyof Of]: ValueOf<Of[Name]> };
    },
  };
}

export function readList<T>(r: ByteReader, minItemBytes: number, read: (reader: ByteReader) => T): T[] {
  const items: T[] = [];
  for (let rest = r.count(minItemBytes); rest > 0; rest--) items.push(read(r));
  return items;
}
