/**
 * Maps an Avro type to an Iceberg column type, and to a function that reads its binary values into that column. The two make up a `Shape`.
 */
import { decodePart } from "../../avro/decode.ts";
import { tryGetBytesNotation, tryGetTimeNotation } from "../../avro/logical-types.ts";
import {
  type AvroType,
  type Branch,
  type CollectionType,
  type EnumType,
  isNamed,
  type RecordType,
  type UnionType,
} from "../../avro/model.ts";
import type { ExactNumber } from "../../exact-json.ts";
import { BadRecord } from "../buffers/column.ts";
import { type BytesColumn, type FixedColumn, type Source, toSource } from "../buffers/leaves.ts";
import type { ListColumn, StructColumn } from "../buffers/nested.ts";
import {
  CONNECT_DECIMAL,
  CONNECT_INTEGERS,
  hasPrecision,
  toVariableDecimal,
  tryGetConnectDecimal,
  VARIABLE_DECIMAL,
  ZONED_TIMESTAMP,
} from "../connect-types.ts";
import type { Cursor } from "../cursor.ts";
import { createDecimalMeaning, createDecimalShape, createWidestDecimalMeaning, type DecimalMeaning } from "../decimals.ts";
import { addToPath, createShape, createUnionShape, type Read, type Shape, type ShapeScope, withName } from "../shape.ts";
import * as times from "../times.ts";
import { passBytes, readBlockCount, readIndex, readInt, skipValue } from "./avro-binary.ts";

/**
 * The Iceberg types of Avro's logical date and time types. The types with nanoseconds are not listed, because an Iceberg timestamp holds
 * only microseconds. They are stored as a long.
 */
const LOGICAL_INTEGERS: ReadonlyMap<unknown, times.IntegerMeaning> = new Map([
  ["date", times.DATE],
  ["time-millis", times.TIME_MILLIS],
  ["timestamp-millis", times.TIMESTAMP_MILLIS],
  ["timestamp-micros", times.TIMESTAMP_MICROS],
  ["local-timestamp-millis", times.LOCAL_MILLIS],
  ["local-timestamp-micros", times.LOCAL_MICROS],
]);

/** The precision that Kafka Connect's Avro converter writes for a Decimal without a precision, because Avro's decimal type requires one. */
const CONNECT_DEFAULT_PRECISION = 64;

export function createAvroShape(root: AvroType, scope: ShapeScope): Shape {
  // If the whole schema is the type `bytes`, Kafka's Avro serializers write the payload without a length prefix.
  if (root.kind === "bytes") return shapeBytes(root, (cursor) => cursor.advance(cursor.end - cursor.at));
  // `typeName` is the name of the top-level record, which may be wrapped in a union with null. Kafka Connect's Avro converter writes an
  // optional struct that way.
  const [only, ...others] = root.kind === "union" ? root.branches.filter(({ kind }) => kind !== "null") : [root];
  return { ...shapeField(root, scope), typeName: only?.kind === "record" && others.length === 0 ? only.fullName : undefined };
}

function shapeField(type: AvroType, scope: ShapeScope): Shape {
  scope.countField();
  return type.kind === "union" ? shapeUnion(type, scope) : shapeBranch(type, scope);
}

function shapeBranch(type: Branch, scope: ShapeScope): Shape {
  switch (type.kind) {
    case "null":
      return createShape("string", () => {});
    case "boolean":
      return createShape("boolean", readBoolean);
    case "int":
    case "long":
      return shapeInteger(type);
    case "float":
      return createShape("float", (cursor, column: FixedColumn, position) => column.addFloat(position, cursor.readFloat()));
    case "double":
      return createShape("double", (cursor, column: FixedColumn, position) => column.addFloat(position, cursor.readDouble()));
    case "string":
      if (type.properties.get("connect.name") !== ZONED_TIMESTAMP) return createShape("string", readString);
      return createShape("timestamptz", (cursor, column: FixedColumn, position) =>
        times.putTimestampText(column, position, cursor.getText(passBytes(cursor))),
      );
    case "bytes":
      return shapeBytes(type, passBytes);
    case "fixed":
      return shapeBytes(type, (cursor) => cursor.advance(type.size));
    case "enum":
      return shapeEnum(type);
    case "record": {
      const struct = scope.tryNest(type, () => shapeRecord(type, scope)) ?? shapeJson(type);
      return type.fullName === VARIABLE_DECIMAL ? toVariableDecimal(struct) : struct;
    }
    default:
      return scope.tryNest({}, () => shapeCollection(type, scope)) ?? shapeJson(type);
  }
}

const readBoolean: Read<FixedColumn> = (cursor, column, position) => {
  const byte = cursor.bytes[cursor.advance(1)]!;
  if (byte > 1) throw new BadRecord(`A boolean must be the byte 0 or 1, but found ${byte}.`);
  column.addBoolean(position, byte === 1);
};

const readString: Read<BytesColumn> = (cursor, column, position) => column.addUtf8(position, cursor, passBytes(cursor), cursor.at);

function shapeInteger(type: Branch): Shape {
  const logical = tryGetTimeNotation(type) && LOGICAL_INTEGERS.get(type.properties.get("logicalType"));
  const meaning = logical ?? CONNECT_INTEGERS.get(type.properties.get("connect.name"));
  const isInt = type.kind === "int";
  if (meaning !== undefined) {
    const { put } = meaning;
    return createShape(meaning.type, (cursor, column: FixedColumn, position) =>
      put(column, position, isInt ? readInt(cursor) : cursor.readZigzag(), cursor.high),
    );
  }
  if (isInt) return createShape("int", (cursor, column: FixedColumn, position) => column.addInt(position, readInt(cursor)));
  return createShape("long", (cursor, column: FixedColumn, position) => column.addLong(position, cursor.readZigzag(), cursor.high));
}

/**
 * Chooses the Iceberg column type and the reader for an Avro `bytes` or `fixed` type. `pass` must move the cursor past one value, and
 * return the offset at which the value's bytes begin.
 */
function shapeBytes(type: Branch, pass: (cursor: Cursor) => number): Shape {
  const decimal = tryGetDecimal(type);
  if (decimal !== undefined) {
    return createDecimalShape(decimal, (cursor, column, position) =>
      decimal.putBytes(column, position, cursor.bytes, pass(cursor), cursor.at),
    );
  }
  const notation = tryGetBytesNotation(type);
  if (notation === undefined || notation.shownAs === "object") {
    return createShape("binary", (cursor, column: BytesColumn, position) => column.addBytes(position, cursor, pass(cursor), cursor.at));
  }
  // The logical type is `uuid`, or `big-decimal`, in which each value has its own scale. Both are stored as strings.
  return createShape("string", (cursor, column: BytesColumn, position) => {
    const json = notation.tryShow(cursor.getView(pass(cursor)));
    if (json === undefined) column.state.countNulled();
    else column.addText(position, notation.shownAs === "string" ? json.slice(1, -1) : json);
  });
}

function tryGetDecimal(type: Branch): DecimalMeaning | undefined {
  const { properties } = type;
  const isConnect = properties.get("connect.name") === CONNECT_DECIMAL;
  const parameters = properties.get("connect.parameters");
  if (properties.get("logicalType") === "decimal" && tryGetBytesNotation(type) !== undefined) {
    const read = (key: string) => Number((properties.get(key) as ExactNumber | undefined)?.text ?? 0);
    const isDefault = isConnect && read("precision") === CONNECT_DEFAULT_PRECISION && !hasPrecision(parameters);
    return isDefault ? createWidestDecimalMeaning(read("scale")) : createDecimalMeaning(read("precision"), read("scale"));
  }
  return isConnect ? tryGetConnectDecimal(parameters) : undefined;
}

function shapeEnum(type: EnumType): Shape {
  const symbols: Source[] = [];
  return createShape("string", (cursor, column: BytesColumn, position) => {
    const index = readIndex(cursor, type.symbols.length, "enum has no symbol");
    symbols[index] ??= toSource(new TextEncoder().encode(type.symbols[index]));
    column.addBytes(position, symbols[index], 0, symbols[index].bytes.length);
  });
}

function shapeRecord(type: RecordType, scope: ShapeScope): Shape {
  const fields = [...type.fields.values()];
  const shapes = fields.map(({ name, type }) =>
    scope.wantsField(name) ? scope.makeField(name, () => shapeField(type, scope)) : undefined,
  );
  const members = shapes.filter((shape) => shape !== undefined);
  if (members.length === 0) return shapeJson(type);
  const read: Read<StructColumn> = (cursor, column, position) => {
    column.open(position);
    let index = 0;
    try {
      for (; index < shapes.length; index++) {
        const shape = shapes[index];
        if (shape === undefined) skipValue(cursor, fields[index]!.type, column.state, 1);
        else shape.read(cursor, shape.column, position);
      }
    } catch (error) {
      throw addToPath(error, shapes[index]);
    }
  };
  return createShape("struct", read, members);
}

function shapeCollection(type: CollectionType, scope: ShapeScope): Shape {
  const key = type.kind === "map" ? createShape("string", readString) : undefined;
  const element = shapeField(type.element, scope);
  const read: Read<ListColumn> = (cursor, column, position) => {
    column.open(position);
    for (let count = readBlockCount(cursor); count > 0; count = readBlockCount(cursor)) {
      for (; count > 0; count--) {
        const elementPosition = column.addCheckedElement();
        if (key !== undefined) readString(cursor, key.column as BytesColumn, elementPosition);
        element.read(cursor, element.column, elementPosition);
      }
    }
  };
  return key === undefined ? createShape("list", read, [element]) : createShape("map", read, [key, element]);
}

function shapeUnion(type: UnionType, scope: ShapeScope): Shape {
  const { branches } = type;
  const others = branches.filter((branch) => branch.kind !== "null");
  if (others.length > 1) return scope.tryNest({}, () => shapeBranches(type, scope)) ?? shapeJson(type);
  const inner = others[0] === undefined ? createShape("string", () => {}) : shapeBranch(others[0], scope);
  const innerIndex = branches.indexOf(others[0]!);
  const read: Read = (cursor, column, position) => {
    if (readIndex(cursor, branches.length, "union has no branch") === innerIndex) inner.read(cursor, column, position);
  };
  return { ...inner, read };
}

/** Maps a union to a struct with one field for each branch except null. */
function shapeBranches({ branches }: UnionType, scope: ShapeScope): Shape {
  const getName = (branch: Branch) => (isNamed(branch) ? branch.name : branch.kind);
  const byName = Map.groupBy(branches, getName);
  const shapes = branches.map((branch) => {
    if (branch.kind === "null") return undefined;
    const name = isNamed(branch) && byName.get(branch.name)!.length > 1 ? branch.fullName : getName(branch);
    return withName(name, shapeField(branch, scope));
  });
  const read: Read<StructColumn> = (cursor, column, position) => {
    const shape = shapes[readIndex(cursor, shapes.length, "union has no branch")];
    if (shape === undefined) return;
    column.open(position);
    shape.read(cursor, shape.column, position);
  };
  const members = shapes.filter((shape) => shape !== undefined);
  return createUnionShape(read, members);
}

function shapeJson(type: AvroType): Shape {
  return createShape("string", (cursor, column: BytesColumn, position) => {
    const { text, sizeBytes } = decodePart(type, cursor.bytes.subarray(cursor.at, cursor.end));
    cursor.advance(sizeBytes);
    if (text !== "null") column.addText(position, text);
    column.state.checkGrowth();
  });
}
