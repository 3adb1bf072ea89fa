/** The values of Protobuf options, and their bytes in a descriptor. */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { MAX_DEPTH } from "../../limits.ts";
import {
  type Field,
  hasImplicitPresence,
  isClosed,
  isDelimited,
  isMapEntry,
  isNumeric,
  isPacked,
  isRepeated,
  type MessageType,
  Type,
} from "../model.ts";
import { getWireType } from "../wire-types.ts";

/**
 * The value of a Protobuf option. An integer, a bool or an enum is a bigint. A float is a number. A string is a Uint8Array. A message is a
 * `Values` map.
 */
export type Value = bigint | number | Uint8Array | Values;
/** The value of a message: the list of values of each field. The list of a field that is not repeated has one item. */
export type Values = Map<Field, Value[]>;

export type FindExtension = (extendee: MessageType, number: number) => Field | undefined;

export function isZero(value: Value): boolean {
  return value === 0n || Object.is(value, 0) || (value instanceof Uint8Array && value.length === 0);
}

/**
 * Sets a field in the value of a Protobuf option. For a repeated field it appends the value, and for any other field it replaces the old
 * one.
 */
export function setValue(values: Values, field: Field, value: Value): void {
  if (field.oneof !== undefined) for (const other of values.keys()) if (other.oneof === field.oneof) values.delete(other);
  if (isRepeated(field) && values.has(field)) values.get(field)!.push(value);
  else values.set(field, [value]);
}

/** Returns the message in a field that is not repeated. It is added if it is absent. */
export function enterMessage(values: Values, field: Field): Values {
  if (!values.has(field)) setValue(values, field, new Map());
  return values.get(field)![0] as Values;
}

/**
 * Lists the fields of an option's message value in the order in which they are encoded and printed. Fields are sorted by number, and map
 * entries by key. So equal messages give equal lists.
 */
export function listValues(values: Values): [Field, Value[]][] {
  const listed: [Field, Value[]][] = [];
  for (const [field, list] of values) {
    if (isMapEntry(field.message)) listed.push([field, sortEntries(list as Values[], field.message!)]);
    else if (isMapEntry(field.parent) || !hasImplicitPresence(field) || !isZero(list[0]!)) listed.push([field, list]);
  }
  return listed.sort(([a], [b]) => a.proto.number - b.proto.number);
}

function sortEntries(entries: readonly Values[], type: MessageType): Values[] {
  const getZero = (field: Field): Value => {
    if (field.message) return new Map();
    if (!isNumeric(field)) return new Uint8Array();
    return field.proto.type === Type.FLOAT || field.proto.type === Type.DOUBLE ? 0 : 0n;
  };
  const compareKeys = (a: Values, b: Values) => {
    const [left, right] = [a, b].map((entry) => entry.get(type.fields[0]!)![0]);
    return left instanceof Uint8Array ? Buffer.compare(left, right as Uint8Array) : Number((left as bigint) - (right as bigint));
  };
  const sorted = entries
    .map((entry): Values => new Map(type.fields.map((field) => [field, entry.get(field) ?? [getZero(field)]])))
    .sort(compareKeys);
  return sorted.filter((entry, index) => index === sorted.length - 1 || compareKeys(entry, sorted[index + 1]!) !== 0);
}

export function writeValues(values: Values, writer = new BinaryWriter()): BinaryWriter {
  for (const [field, list] of listValues(values)) {
    const { number, type } = field.proto;
    if (isPacked(field)) {
      writer.tag(number, WireType.LengthDelimited).fork();
      for (const value of list) writeScalar(writer, type, value);
      writer.join();
      continue;
    }
    for (const value of list) {
      if (!(value instanceof Map)) writeScalar(writer.tag(number, getWireType(type)), type, value);
      else if (isDelimited(field)) writeValues(value, writer.tag(number, WireType.StartGroup)).tag(number, WireType.EndGroup);
      else writeValues(value, writer.tag(number, WireType.LengthDelimited).fork()).join();
    }
  }
  return writer;
}

function writeScalar(writer: BinaryWriter, type: Type, value: Value): void {
  const wireType = getWireType(type);
  if (value instanceof Uint8Array) writer.bytes(value);
  else if (typeof value === "number") writer[type === Type.FLOAT ? "float" : "double"](value);
  else if (type === Type.SINT32 || type === Type.SINT64) writer.sint64(value as bigint);
  else if (wireType === WireType.Bit32) writer.fixed32(Number(BigInt.asUintN(32, value as bigint)));
  else writer[wireType === WireType.Bit64 ? "fixed64" : "uint64"](BigInt.asUintN(64, value as bigint));
}

/**
 * Decodes the bytes of an options message. Unknown fields are dropped, because no .proto text could set them. Throws an Error if the bytes
 * are damaged.
 */
export function readValues(bytes: Uint8Array, type: MessageType, find: FindExtension, values: Values = new Map(), depth = 1): Values {
  if (depth > MAX_DEPTH) throw new Error(`more than ${MAX_DEPTH} levels`);
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const [number, wireType] = reader.tag();
    const data = reader.skip(wireType, number);
    const field = type.fieldsByNumber.get(number) ?? find(type, number);
    if (field === undefined) continue;
    if (field.message !== undefined) {
      if (wireType !== (isDelimited(field) ? WireType.StartGroup : WireType.LengthDelimited)) continue;
      const content = isDelimited(field) ? removeEndTag(data, number) : new BinaryReader(data).bytes();
      if (isRepeated(field)) setValue(values, field, readValues(content, field.message, find, new Map(), depth + 1));
      else readValues(content, field.message, find, enterMessage(values, field), depth + 1);
      continue;
    }
    const isList = wireType === WireType.LengthDelimited && isRepeated(field) && isNumeric(field);
    if (!isList && wireType !== getWireType(field.proto.type)) continue;
    const items = new BinaryReader(isList ? new BinaryReader(data).bytes() : data);
    while (items.pos < items.len) {
      const value = readScalar(items, field.proto.type);
      if (!field.enum || !isClosed(field.enum) || field.enum.valuesByNumber.has(Number(value))) setValue(values, field, value);
    }
  }
  return values;
}

function removeEndTag(group: Uint8Array, number: number): Uint8Array {
  return group.subarray(0, -new BinaryWriter().tag(number, WireType.EndGroup).finish().length);
}

function readScalar(reader: BinaryReader, type: Type): Value {
  switch (type) {
    case Type.STRING:
    case Type.BYTES:
      return reader.bytes();
    case Type.FLOAT:
      return reader.float();
    case Type.DOUBLE:
      return reader.double();
    case Type.ENUM:
      return BigInt(reader.int32());
    default:
      return BigInt(reader[Type[type].toLowerCase() as "int32" | "int64" | "bool"]());
  }
}
