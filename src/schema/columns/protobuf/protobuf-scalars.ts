/** Reads one scalar or enum value of Protobuf into a column of an Iceberg table. The cursor is after the tag. */
import { type EnumType, type Field, isClosed, Type } from "../../protobuf/model.ts";
import { type BytesColumn, type FixedColumn, type Source, toSource } from "../buffers/leaves.ts";
import { CONNECT_DECIMAL, CONNECT_INTEGERS, tryGetConnectDecimal, ZONED_TIMESTAMP } from "../connect-types.ts";
import type { Cursor } from "../cursor.ts";
import { createDecimalShape, UNSIGNED_LONG } from "../decimals.ts";
import { createShape, type Shape } from "../shape.ts";
import { putTimestampText } from "../times.ts";
import { passBytes } from "./protobuf-wire.ts";

/** The parameters of a field's logical type, which Kafka Connect's Protobuf converter writes in the option `(confluent.field_meta)`. */
export type Parameters = ReadonlyMap<string, string>;

const readVarint = (cursor: Cursor) => cursor.readVarint();
const readZigzag = (cursor: Cursor) => cursor.readZigzag();
const readFixed32 = (cursor: Cursor) => cursor.readFixed32();
const readFixed64 = (cursor: Cursor) => cursor.readFixed64();
const readZigzag32 = (cursor: Cursor) => {
  const zigzag = cursor.readVarint();
  return (zigzag >>> 1) ^ -(zigzag & 1);
};

const INTEGERS: Partial<Record<Type, readonly ["int" | "uint32" | "long" | "uint64", (cursor: Cursor) => number]>> = {
  [Type.INT32]: ["int", readVarint],
  [Type.SINT32]: ["int", readZigzag32],
  [Type.SFIXED32]: ["int", readFixed32],
  [Type.UINT32]: ["uint32", readVarint],
  [Type.FIXED32]: ["uint32", readFixed32],
  [Type.INT64]: ["long", readVarint],
  [Type.SINT64]: ["long", readZigzag],
  [Type.SFIXED64]: ["long", readFixed64],
  [Type.UINT64]: ["uint64", readVarint],
  [Type.FIXED64]: ["uint64", readFixed64],
};

export function shapeScalar(field: Field, parameters: Parameters): Shape {
  const name = parameters.get("connect.name");
  switch (field.proto.type) {
    case Type.BOOL:
      return createShape("boolean", (cursor, column: FixedColumn, position) =>
        column.addBoolean(position, (cursor.readVarint() | cursor.high) !== 0),
      );
    case Type.FLOAT:
      return createShape("float", (cursor, column: FixedColumn, position) => column.addFloat(position, cursor.readFloat()));
    case Type.DOUBLE:
      return createShape("double", (cursor, column: FixedColumn, position) => column.addFloat(position, cursor.readDouble()));
    case Type.ENUM:
      return shapeEnum(field.enum!);
    case Type.STRING:
      if (name === ZONED_TIMESTAMP) {
        return createShape("timestamptz", (cursor, column: FixedColumn, position) =>
          putTimestampText(column, position, cursor.getText(passBytes(cursor))),
        );
      }
      return createShape("string", (cursor, column: BytesColumn, position) =>
        column.addUtf8(position, cursor, passBytes(cursor), cursor.at),
      );
    case Type.BYTES: {
      const decimal = name === CONNECT_DECIMAL ? tryGetConnectDecimal(parameters) : undefined;
      if (decimal !== undefined) {
        return createDecimalShape(decimal, (cursor, column, position) =>
          decimal.putBytes(column, position, cursor.bytes, passBytes(cursor), cursor.at),
        );
      }
      return createShape("binary", (cursor, column: BytesColumn, position) =>
        column.addBytes(position, cursor, passBytes(cursor), cursor.at),
      );
    }
    default:
      return shapeInteger(field.proto.type, name);
  }
}

function shapeInteger(type: Type, connectName: string | undefined): Shape {
  const [kind, read] = INTEGERS[type]!;
  const meaning = kind === "int" || kind === "long" ? CONNECT_INTEGERS.get(connectName) : undefined;
  if (meaning !== undefined) {
    return createShape(meaning.type, (cursor, column: FixedColumn, position) => {
      const low = read(cursor);
      meaning.put(column, position, low, kind === "int" ? low >> 31 : cursor.high);
    });
  }
  if (kind === "int") return createShape("int", (cursor, column: FixedColumn, position) => column.addInt(position, read(cursor)));
  if (kind === "uint32") return createShape("long", (cursor, column: FixedColumn, position) => column.addLong(position, read(cursor), 0));
  if (kind === "long")
    return createShape("long", (cursor, column: FixedColumn, position) => column.addLong(position, read(cursor), cursor.high));
  return createShape(UNSIGNED_LONG, (cursor, column: FixedColumn, position) => column.addWords(position, read(cursor), cursor.high, 0, 0));
}

/**
 * Reads a Protobuf enum value into a string column, as its name. A number that the enum does not define is stored as digits. In a closed
 * enum, as in proto2, Protobuf treats such a number as an unknown field. The table row then also stores the raw record.
 */
function shapeEnum(type: EnumType): Shape {
  const names = new Map<number, Source>();
  return createShape("string", (cursor, column: BytesColumn, position) => {
    const number = cursor.readVarint();
    let name = names.get(number);
    if (name === undefined) {
      const value = type.valuesByNumber.get(number);
      name = toSource(new TextEncoder().encode(value?.proto.name ?? String(number)));
      if (value !== undefined) names.set(number, name);
      else if (isClosed(type)) column.state.isPartial = true;
    }
    column.addBytes(position, name, 0, name.bytes.length);
  });
}
