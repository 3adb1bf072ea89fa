/** Reads a Protobuf message that is recursive, empty or untyped into an Iceberg column that holds JSON. */
import type { LinkedSchema } from "../../protobuf/link/link.ts";
import type { MessageType } from "../../protobuf/model.ts";
import { countUnknownFields, decodeMessage } from "../../protobuf/records/records.ts";
import { SchemaError } from "../../schema.ts";
import type { BytesColumn } from "../buffers/leaves.ts";
import type { Cursor } from "../cursor.ts";
import { createShape, NulledMark, type Shape } from "../shape.ts";
import type { Framing } from "./protobuf-fields.ts";
import { passBytes, passGroup } from "./protobuf-wire.ts";

/**
 * Protobuf merges a message field that occurs several times in a record. For a JSON column, each new occurrence decodes all earlier ones
 * again. To bound that work, each byte that is decoded again counts as this many bytes against the size limit of the row.
 */
const MERGE_COST = 16;

export function shapeJson(schema: LinkedSchema, message: MessageType, framing: Framing): Shape {
  const nulled = new NulledMark();
  let bytes: Uint8Array = new Uint8Array(0);
  return createShape("string", (cursor, column: BytesColumn, position) => {
    const { state } = column;
    const part = readMessageBytes(cursor, framing);
    // The field may have occurred earlier in this record. In Protobuf, concatenating the bytes of two messages merges them.
    bytes = column.has(position) ? Buffer.concat([bytes, part]) : part;
    if (column.has(position)) state.spend(MERGE_COST * bytes.length);
    column.truncate(position);
    const decoded = tryDecode(schema, message, bytes);
    if (decoded === undefined) nulled.set(column, position);
    else if (!nulled.isSet(column, position)) column.addText(position, decoded.text);
    if (decoded?.unknownFields !== 0) state.isPartial = true;
    state.checkGrowth();
  });
}

function readMessageBytes(cursor: Cursor, framing: Framing): Uint8Array {
  if (framing === "root") return cursor.getView(cursor.advance(cursor.end - cursor.at));
  if (framing === "length") return cursor.getView(passBytes(cursor));
  const start = cursor.at;
  return cursor.bytes.subarray(start, passGroup(cursor, framing));
}

/** Returns undefined if the message is valid but has no JSON form, such as a Value with NaN. */
function tryDecode(schema: LinkedSchema, message: MessageType, bytes: Uint8Array): { text: string; unknownFields: number } | undefined {
  try {
    return decodeMessage(schema, message, bytes);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    countUnknownFields(schema, message, bytes);
    return undefined;
  }
}
