/**
 * Maps a Protobuf message to Iceberg columns. The members of a oneof get ordinary columns, so a field keeps its column if a later schema
 * version moves it into a oneof.
 */
import { WireType } from "@bufbuild/protobuf/wire";
import type { LinkedSchema } from "../../protobuf/link/link.ts";
import { type Field, isDelimited, isMapEntry, isRepeated, type MessageType } from "../../protobuf/model.ts";
import { readOptions } from "../../protobuf/options/options.ts";
import type { Value, Values } from "../../protobuf/options/values.ts";
import type { Column } from "../buffers/column.ts";
import { BytesColumn, type FixedColumn } from "../buffers/leaves.ts";
import type { StructColumn } from "../buffers/nested.ts";
import { toVariableDecimal, tryGetConnectDecimal } from "../connect-types.ts";
import { putDecimalText, tryPrintDecimal } from "../decimals.ts";
import { createShape, deriveShape, hasFields, type Read, type Shape, type ShapeScope } from "../shape.ts";
import { putDays, putSeconds, toDays } from "../times.ts";
import { FieldReader, type Framing } from "./protobuf-fields.ts";
import { shapeJson } from "./protobuf-json.ts";
import { type Parameters, shapeScalar } from "./protobuf-scalars.ts";
import { toTag } from "./protobuf-wire.ts";

const WRAPPER = /^google\.protobuf\.(?:Double|Float|U?Int32|U?Int64|Bool|String|Bytes)Value$/;
const UNTYPED = /^google\.protobuf\.(?:Struct|Value|ListValue)$/;
const PARAMETERS_FIELD = "confluent.Meta.params";
const NO_PARAMETERS: Parameters = new Map();

/** Maps a Protobuf message type to Iceberg columns and their reader. The reader expects the cursor after the record's message indexes. */
export function createProtobufShape(schema: LinkedSchema, message: MessageType, scope: ShapeScope): Shape {
  return { ...new Mapping(schema, scope).shapeMessage(message, "root", NO_PARAMETERS), typeName: message.fullName };
}

class Mapping {
  readonly #schema: LinkedSchema;
  readonly #scope: ShapeScope;

  constructor(schema: LinkedSchema, scope: ShapeScope) {
    this.#schema = schema;
    this.#scope = scope;
  }

  shapeMessage(message: MessageType, framing: Framing, parameters: Parameters): Shape {
    const { fullName, fields } = message;
    if (WRAPPER.test(fullName) && fields.length === 1 && fields[0]!.message === undefined && !isRepeated(fields[0]!)) {
      return shapeWrapper(fields[0]!, framing, parameters);
    }
    // A repeated field cannot be stored as JSON text on its own. So if its list or map would exceed the nesting limit, the whole message is
    // stored as JSON.
    const hasRoom = this.#scope.depth + 2 <= this.#scope.maxDepth || !fields.some(isRepeated);
    const isTyped = hasRoom && !UNTYPED.test(fullName) && fields.length > 0;
    const struct = isTyped ? this.#scope.tryNest(message, () => this.#shapeStruct(message, framing)) : undefined;
    return struct === undefined ? shapeJson(this.#schema, message, framing) : toWellKnown(fullName, struct, parameters);
  }

  #shapeStruct(message: MessageType, framing: Framing): Shape {
    const reader = new FieldReader(framing, this.#scope.skipsOthers);
    const fields = message.fields.filter((field) => this.#scope.wantsField(field.proto.name));
    if (fields.length === 0) return shapeJson(this.#schema, message, framing);
    const members = fields.map((field) => this.#scope.makeField(field.proto.name, () => this.#addField(reader, field)));
    const read: Read<StructColumn> = (cursor, column, position) => {
      const isMerged = column.has(position);
      if (!isMerged) column.open(position);
      reader.read(cursor, column.state, position, isMerged);
    };
    return createShape("struct", read, members);
  }

  #addField(reader: FieldReader, field: Field): Shape {
    if (!isRepeated(field)) {
      const shape = this.#shapeValue(field);
      reader.add(field, shape);
      return shape;
    }
    // The list's own `read` does nothing. `FieldReader` opens the list and adds the elements, because they may be spread over the message.
    return this.#scope.tryNest({}, () => {
      const isMap = isMapEntry(field.message);
      const element = isMap ? this.#shapeEntry(field.message!) : this.#shapeValue(field);
      const shape = createShape(isMap ? "map" : "list", () => {}, isMap ? element.members : [element]);
      reader.add(field, shape, element);
      return shape;
    })!;
  }

  /** Creates the reader of one map entry. An entry has no column of its own, so its `read` is called with the map's column. */
  #shapeEntry(entry: MessageType): Shape {
    const reader = new FieldReader("length");
    const members = [1, 2].map((number) => {
      const field = entry.fieldsByNumber.get(number)!;
      // The key is read without a logical type. Such a conversion can give null, and the key of a map must never be null.
      const shape = number === 1 ? shapeScalar(field, NO_PARAMETERS) : this.#shapeValue(field);
      reader.add(field, shape);
      return shape;
    });
    return createShape("struct", (cursor, map, position) => reader.read(cursor, map.state, position, false), members);
  }

  #shapeValue(field: Field): Shape {
    this.#scope.countField();
    const parameters = this.#readParameters(field);
    if (field.message === undefined) return shapeScalar(field, parameters);
    return this.shapeMessage(field.message, isDelimited(field) ? toTag(field.proto.number, WireType.EndGroup) : "length", parameters);
  }

  #readParameters(field: Field): Parameters {
    const entries = [...readOptions(field, this.#schema.symbols).values()]
      .flatMap(([option]) => (option instanceof Map ? [...option] : []))
      .flatMap(([{ fullName }, values]) => (fullName === PARAMETERS_FIELD ? values.filter((value) => value instanceof Map) : []));
    const getText = (entry: Values, number: number) => {
      const value: Value | undefined = [...entry].find(([{ proto }]) => proto.number === number)?.[1][0];
      return value instanceof Uint8Array ? Buffer.from(value).toString() : "";
    };
    return new Map(entries.map((entry) => [getText(entry, 1), getText(entry, 2)]));
  }
}

function shapeWrapper(field: Field, framing: Framing, parameters: Parameters): Shape {
  const reader = new FieldReader(framing);
  const inner = shapeScalar(field, parameters);
  reader.add(field, inner);
  const read: Read = (cursor, column, position) => {
    inner.column = column;
    reader.read(cursor, column.state, position, false);
  };
  return { ...inner, read };
}

function getInteger(column: Column | undefined): number {
  return (column as FixedColumn).getFirstInteger();
}

/**
 * Maps well-known messages, such as google.protobuf.Timestamp, to primitive columns. The fields are checked too, because a referenced
 * schema may declare a different message under such a name. That message stays a struct.
 */
function toWellKnown(fullName: string, struct: Shape, parameters: Parameters): Shape {
  if (fullName === "google.protobuf.Timestamp" && hasFields(struct, "seconds:long", "nanos:int")) {
    return deriveShape("timestamptz", struct, (column: FixedColumn, position, fields) =>
      putSeconds(column, position, getInteger(fields[0]), getInteger(fields[1])),
    );
  }
  if (fullName === "google.type.Date" && hasFields(struct, "year:int", "month:int", "day:int")) {
    return deriveShape("date", struct, (column: FixedColumn, position, [year, month, day]) =>
      putDays(column, position, toDays(getInteger(year), getInteger(month), getInteger(day))),
    );
  }
  if (fullName === "google.type.TimeOfDay" && hasFields(struct, "hours:int", "minutes:int", "seconds:int", "nanos:int")) {
    return deriveShape("long", struct, (column: FixedColumn, position, [hours, minutes, seconds, nanos]) =>
      putSeconds(column, position, 3600 * getInteger(hours) + 60 * getInteger(minutes) + getInteger(seconds), getInteger(nanos)),
    );
  }
  if (fullName === "confluent.type.Decimal" && hasFields(struct, "value:binary", "precision:long", "scale:int")) {
    return shapeDecimal(struct, parameters);
  }
  return /(?:^|\.)VariableScaleDecimal$/.test(fullName) ? toVariableDecimal(struct) : struct;
}

/**
 * Maps confluent.type.Decimal, in which each value carries its own scale. The column is a decimal if the field's parameters declare a
 * scale, and otherwise a string.
 */
function shapeDecimal(struct: Shape, parameters: Parameters): Shape {
  const decimal = tryGetConnectDecimal(parameters);
  const declaredScale = Number(parameters.get("scale"));
  const shape = deriveShape(decimal?.type ?? "string", struct, (column, position, [value, , scaleColumn]) => {
    const { values } = value as BytesColumn;
    const scale = getInteger(scaleColumn);
    if (decimal === undefined || column instanceof BytesColumn) putDecimalText(column as BytesColumn, position, values, scale);
    else if (scale === declaredScale) decimal.putBytes(column, position, values, 0, values.length);
    else decimal.putNumber(column, position, tryPrintDecimal(values, scale) ?? "");
  });
  return { ...shape, fitsString: decimal?.fitsString };
}
