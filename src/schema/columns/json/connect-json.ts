/**
 * The records of Kafka Connect's JsonConverter. By default each one is `{"schema": ..., "payload": ...}`, with the schema in Connect's own
 * notation.
 */
import { isObject, tryParseJson } from "../../../base/text/json.ts";
import { type ExactJson, type ExactObject, parseExactJson } from "../../exact-json.ts";
import { BadRecord } from "../buffers/column.ts";
import { CONNECT_INTEGERS, toVariableDecimal, VARIABLE_DECIMAL, ZONED_TIMESTAMP } from "../connect-types.ts";
import type { Cursor } from "../cursor.ts";
import type { Shape, ShapeScope } from "../shape.ts";
import { shapeArray, shapeDocument, shapeMap, shapeObject } from "./json-nested.ts";
import * as scalars from "./json-scalars.ts";
import * as json from "./json-text.ts";

const SCHEMA_KEY = Buffer.from('"schema"');
const PAYLOAD_KEY = Buffer.from('"payload"');
const OTHER_TYPES: readonly unknown[] = [
  "boolean",
  "int8",
  "int16",
  "int32",
  "int64",
  "float",
  "double",
  "string",
  "bytes",
  "array",
  "map",
];

export class ConnectRecords {
  #lastSchema = "";
  #lastSchemaBytes = Buffer.alloc(0);

  /**
   * Splits a record of Kafka Connect's JsonConverter, `{"schema": ..., "payload": ...}`. It returns the text of the schema, and limits the
   * cursor to the payload. For any other record it returns undefined, and leaves the cursor unchanged.
   */
  trySplit(cursor: Cursor): string | undefined {
    const { at } = cursor;
    try {
      if (this.#findPayload(cursor)) return this.#lastSchema;
    } catch (error) {
      if (!(error instanceof BadRecord)) throw error;
    }
    cursor.at = at;
    return undefined;
  }

  #findPayload(cursor: Cursor): boolean {
    if (json.peek(cursor) !== json.OPEN_OBJECT) return false;
    let [start, end, hasSchema] = [-1, -1, false];
    for (let hasMore = json.enter(cursor, json.CLOSE_OBJECT); hasMore; hasMore = json.hasNext(cursor, json.CLOSE_OBJECT)) {
      json.expectKey(cursor);
      const isSchema = json.tryTake(cursor, SCHEMA_KEY);
      if (!isSchema && !json.tryTake(cursor, PAYLOAD_KEY)) return false;
      json.passColon(cursor);
      if (isSchema) {
        this.#passSchema(cursor);
        hasSchema = true;
      } else {
        start = cursor.at;
        json.skipValue(cursor);
        end = cursor.at;
      }
    }
    if (!hasSchema || start < 0 || json.peek(cursor) !== json.END) return false;
    cursor.at = start;
    cursor.end = end;
    return true;
  }

  /**
   * Skips the record's embedded schema, and remembers it. The schema is most of a record, and is usually the same as in the previous
   * record. So its bytes are first compared with the previous ones, which avoids parsing.
   */
  #passSchema(cursor: Cursor): void {
    const isNested = json.peek(cursor) === json.OPEN_OBJECT;
    const start = cursor.at;
    const end = start + this.#lastSchemaBytes.length;
    if (isNested && end > start && end <= cursor.end && this.#lastSchemaBytes.compare(cursor.bytes, start, end) === 0) {
      cursor.at = end;
      return;
    }
    json.skipValue(cursor);
    this.#lastSchemaBytes = Buffer.from(cursor.getView(start));
    this.#lastSchema = cursor.getText(start);
  }
}

export function createConnectShape(schemaText: string, scope: ShapeScope): Shape {
  const schema = parseExactJson(schemaText, "It");
  return shapeDocument(shapeField(schema, scope), schema instanceof Map ? schema.get("name") : undefined);
}

/** Whether the text is a schema in Kafka Connect's notation. Other programs also write JSON objects with a `schema` and a `payload`. */
export function isConnectSchema(schemaText: string): boolean {
  const schema = tryParseJson(schemaText);
  if (!isObject(schema)) return false;
  if (schema.type === "struct") return Array.isArray(schema.fields) && schema.fields.every((field) => isObject(field) && "field" in field);
  return OTHER_TYPES.includes(schema.type) && typeof schema.optional === "boolean";
}

/** Maps a field of a Connect schema to its column type and reader. A field that is not in Connect's notation is stored as JSON text. */
function shapeField(schema: ExactJson | undefined, scope: ShapeScope): Shape {
  scope.countField();
  if (!(schema instanceof Map)) return scalars.shapeJson();
  const name = schema.get("name");
  switch (schema.get("type")) {
    case "boolean":
      return scalars.shapeBoolean();
    case "int8":
    case "int16":
    case "int32":
    case "int64":
      return scalars.shapeInteger(CONNECT_INTEGERS.get(name));
    case "float":
    case "double":
      return scalars.shapeDouble();
    case "string":
      return name === ZONED_TIMESTAMP ? scalars.shapeTimeText("timestamptz") : scalars.shapeString();
    case "bytes":
      return scalars.shapeConnectBytes(name, schema.get("parameters"));
    default: {
      const shape = scope.tryNest(schema, () => shapeNested(schema, scope)) ?? scalars.shapeJson();
      return name === VARIABLE_DECIMAL ? toVariableDecimal(shape) : shape;
    }
  }
}

function shapeNested(schema: ExactObject, scope: ShapeScope): Shape {
  const [type, keys, fields] = [schema.get("type"), schema.get("keys"), schema.get("fields")];
  if (type === "array") return shapeArray(shapeField(schema.get("items"), scope));
  // Only a map with string keys is a JSON object. Connect writes other maps as arrays of pairs, which are stored as JSON text.
  if (type === "map" && keys instanceof Map && keys.get("type") === "string") return shapeMap(shapeField(schema.get("values"), scope));
  const named = type === "struct" && Array.isArray(fields) ? fields.filter((field) => field instanceof Map) : [];
  const members = [...new Map(named.map((field) => [field.get("field"), field]))].flatMap(([name, field]) =>
    typeof name === "string" && scope.wantsField(name) ? [scope.makeField(name, () => shapeField(field, scope))] : [],
  );
  return members.length === 0 ? scalars.shapeJson() : shapeObject(members, scope.skipsOthers);
}
