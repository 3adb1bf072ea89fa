/**
 * The part of Avro that Iceberg's manifests use. A `Shape` is Weir's reader schema for a value: its type, and the fields that Weir knows.
 * Iceberg matches fields by id, so a file may have other field names, another order and more fields. Invalid input throws a `BadValue`.
 */
import { isObject, type JsonObject } from "../../../base/text/json.ts";
import { BadValue, type BinaryReader, type BinaryWriter } from "../../../schema/avro/binary.ts";

export interface FieldShape {
  readonly id: number;
  readonly name: string;
  readonly shape: Shape;
  /** Whether the field may be null or missing. Null is read as undefined. */
  readonly isOptional: boolean;
}

export interface RecordShape {
  readonly name: string;
  readonly fields: readonly FieldShape[];
}

export interface ListShape {
  readonly items: Shape;
  /**
   * The Iceberg field id of the list's elements. It is undefined for a map, which is stored as a list of records with a key and a value.
   */
  readonly itemId: number | undefined;
}

/**
 * The Avro type of a value. A "long" is read as a JavaScript number, and must be below 2^53. An "id" is an Avro long that is read as a
 * bigint.
 */
export type Shape = "boolean" | "int" | "long" | "id" | "string" | "bytes" | RecordShape | ListShape;

export const required = (id: number, name: string, shape: Shape): FieldShape => ({ id, name, shape, isOptional: false });
export const optional = (id: number, name: string, shape: Shape): FieldShape => ({ id, name, shape, isOptional: true });

/** The maximum number of types and the maximum depth of a file's schema. Java's schema has about 90 types and a depth of 7. */
const MAX_TYPES = 1_000;
const MAX_DEPTH = 12;
/** The maximum number of fields and items in one record. A file with stats for 1,000 columns has 18,000. */
const MAX_VALUES = 200_000;

export function toAvroSchema(shape: Shape): unknown {
  if (typeof shape === "string") return shape === "id" ? "long" : shape;
  if ("items" in shape) {
    const role = shape.itemId === undefined ? { logicalType: "map" } : { "element-id": shape.itemId };
    return { type: "array", items: toAvroSchema(shape.items), ...role };
  }
  const fields = shape.fields.map(({ id, name, shape: inner, isOptional }) =>
    isOptional
      ? { name, type: ["null", toAvroSchema(inner)], default: null, "field-id": id }
      : { name, type: toAvroSchema(inner), "field-id": id },
  );
  return { type: "record", name: shape.name, fields };
}

export function writeValue(writer: BinaryWriter, shape: Shape, value: unknown): void {
  if (shape === "boolean") writer.writeByte(value ? 1 : 0);
  else if (shape === "string") writer.writeBytes(Buffer.from(value as string));
  else if (shape === "bytes") writer.writeBytes(value as Uint8Array);
  else if (typeof shape === "string") writer.writeLong(value as number | bigint);
  else if ("items" in shape) {
    const items = value as readonly unknown[];
    if (items.length > 0) writer.writeLong(items.length);
    for (const item of items) writeValue(writer, shape.items, item);
    writer.writeLong(0);
  } else {
    for (const field of shape.fields) {
      const member = (value as JsonObject)[field.name];
      if (field.isOptional) writer.writeLong(member === undefined ? 0 : 1);
      if (!field.isOptional || member !== undefined) writeValue(writer, field.shape, member);
    }
  }
}

type Read = (reader: BinaryReader) => unknown;

function readSafeLong(reader: BinaryReader): number {
  const value = Number(reader.readLong());
  if (!Number.isSafeInteger(value)) throw new BadValue("A count has more than 53 bits.");
  return value;
}

const READS: Readonly<Record<Extract<Shape, string>, Read>> = {
  boolean: (reader) => reader.readByte() !== 0,
  int: (reader) => reader.readInt(),
  long: readSafeLong,
  id: (reader) => BigInt(reader.readLong()),
  string: (reader) => reader.readBytes().toString(),
  bytes: (reader) => reader.readBytes(),
};

const SKIPS = new Map<unknown, Read>([
  ["boolean", (reader) => reader.readByte()],
  ["int", (reader) => reader.readLong()],
  ["long", (reader) => reader.readLong()],
  ["float", (reader) => reader.readFloat()],
  ["double", (reader) => reader.readDouble()],
  ["string", (reader) => reader.readBytes()],
  ["bytes", (reader) => reader.readBytes()],
]);

/** Decodes Avro records that were written with a file's schema into objects with the fields that Weir expects (a `RecordShape`). */
export class ShapeReader {
  readonly #read: Read;
  #types = 0;
  #values = 0;

  /** `schema` is the writer schema from the Avro file's header, parsed as JSON. */
  constructor(schema: unknown, shape: RecordShape) {
    if (!isObject(schema)) throw new BadValue("The schema is not a record.");
    this.#read = this.#plan(schema, shape, 0);
  }

  read(reader: BinaryReader): unknown {
    this.#values = 0;
    return this.#read(reader);
  }

  /**
   * Builds the function that reads a value of the Avro type `type`. If `shape` is undefined, Weir does not need the value, and it is
   * skipped.
   */
  #plan(type: unknown, shape: Shape | undefined, depth: number): Read {
    if (++this.#types > MAX_TYPES || depth > MAX_DEPTH) throw new BadValue("The schema is too large.");
    if (Array.isArray(type)) return this.#planUnion(type, shape, depth + 1);
    const details = isObject(type) ? type : { type };
    const kind = details.type;
    if (kind === "record" && (shape === undefined || (typeof shape === "object" && "fields" in shape)))
      return this.#planRecord(details.fields, shape, depth + 1);
    if (kind === "array" && (shape === undefined || (typeof shape === "object" && "items" in shape)))
      return this.#planList(details.items, shape, depth + 1);
    if (typeof shape === "string" && (kind === shape || ((shape === "long" || shape === "id") && (kind === "long" || kind === "int"))))
      return READS[shape];
    const { size } = details;
    const isFixed = kind === "fixed" && Number.isSafeInteger(size) && (size as number) >= 0;
    const skip: Read | undefined = isFixed ? (reader) => reader.readFixed(size as number) : SKIPS.get(kind);
    if (shape !== undefined || skip === undefined) throw new BadValue("A field has an unexpected type.");
    return skip;
  }

  #planUnion(branches: readonly unknown[], shape: Shape | undefined, depth: number): Read {
    if (branches.length > 2) throw new BadValue("A union has more than two types.");
    const reads = branches.map((branch) => (branch === "null" ? () => undefined : this.#plan(branch, shape, depth)));
    return (reader) => {
      const read = reads[reader.readInt()];
      if (read === undefined) throw new BadValue("A union has no such type.");
      return read(reader);
    };
  }

  #planRecord(fields: unknown, shape: RecordShape | undefined, depth: number): Read {
    if (!Array.isArray(fields) || !fields.every(isObject)) throw new BadValue("A record has no list of fields.");
    const steps = fields.map((field) => {
      const known = shape?.fields.find(({ id }) => id === field["field-id"]);
      return { known, read: this.#plan(field.type, known?.shape, depth) };
    });
    for (const field of shape?.fields ?? []) {
      const count = steps.filter(({ known }) => known === field).length;
      if (count > 1 || (count === 0 && !field.isOptional)) throw new BadValue(`The field ${field.name} is missing or repeated.`);
    }
    return (reader) => {
      this.#count(steps.length);
      const record: Record<string, unknown> = {};
      for (const { known, read } of steps) {
        const value = read(reader);
        if (known === undefined) continue;
        if (value === undefined && !known.isOptional) throw new BadValue(`The field ${known.name} is null.`);
        record[known.name] = value;
      }
      return record;
    };
  }

  #planList(itemType: unknown, shape: ListShape | undefined, depth: number): Read {
    const read = this.#plan(itemType, shape?.items, depth);
    return (reader) => {
      const items: unknown[] = [];
      for (let count = readSafeLong(reader); count !== 0; count = readSafeLong(reader)) {
        // A negative count is followed by the size of the items in bytes.
        if (count < 0) reader.readLong();
        this.#count(Math.abs(count));
        if (Math.abs(count) > reader.bytesLeft) throw new BadValue("A list has more items than bytes.");
        for (let left = Math.abs(count); left > 0; left--) items.push(read(reader));
      }
      if (shape !== undefined && items.includes(undefined)) throw new BadValue("A list has a null.");
      return items;
    };
  }

  #count(values: number): void {
    this.#values += values;
    if (this.#values > MAX_VALUES) throw new BadValue("A record has too many values.");
  }
}
