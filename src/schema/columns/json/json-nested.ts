/** Reads JSON objects, arrays and whole records into the columns of an Iceberg table. */
import { BadRecord } from "../buffers/column.ts";
import type { BytesColumn } from "../buffers/leaves.ts";
import type { ListColumn, StructColumn } from "../buffers/nested.ts";
import type { Cursor } from "../cursor.ts";
import { addToPath, createShape, createUnionShape, type Read, type Shape } from "../shape.ts";
import { shapeString, tryAddString } from "./json-scalars.ts";
import * as json from "./json-text.ts";

/**
 * Wraps the reader of the root value, so that it reads a whole JSON document. It allows a byte order mark and a null, and rejects trailing
 * text.
 */
export function shapeDocument(root: Shape, name: unknown): Shape {
  const read: Read = (cursor, column, position) => {
    json.skipByteOrderMark(cursor);
    if (!json.tryTakeNull(cursor)) root.read(cursor, column, position);
    if (json.peek(cursor) !== json.END) throw json.refuseSyntax("the end");
  };
  return { ...root, read, typeName: root.type === "struct" && typeof name === "string" ? name : undefined };
}

function readValue(cursor: Cursor, shape: Shape, position: number): void {
  if (!json.tryTakeNull(cursor)) shape.read(cursor, shape.column, position);
}

/**
 * Creates the reader of a JSON object into a struct column. If a key occurs twice, its last value wins. A key without a column sets
 * `isPartial`, so that the row also stores the raw record. With `skipsOthers`, such keys are just ignored.
 */
export function shapeObject(members: readonly Shape[], skipsOthers: boolean): Shape {
  const indexes = new Map(members.map(({ name }, index) => [name, index]));
  const keys = members.map(({ name }) => new TextEncoder().encode(JSON.stringify(name)));
  // A producer writes its keys in the same order each time. So `successors[i + 1]` remembers which member followed member `i` last time,
  // and that key is tried first. Entry 0 is for the object's first key.
  const successors = Int32Array.from({ length: members.length + 1 }, (_, index) => index % members.length);
  const read: Read<StructColumn> = (cursor, column, position) => {
    if (json.peek(cursor) !== json.OPEN_OBJECT) throw json.refuseType(cursor, "an object");
    column.open(position);
    let previous = 0;
    for (let hasMore = json.enter(cursor, json.CLOSE_OBJECT); hasMore; hasMore = json.hasNext(cursor, json.CLOSE_OBJECT)) {
      json.expectKey(cursor);
      const expected = successors[previous]!;
      const index = json.tryTake(cursor, keys[expected]!) ? expected : indexes.get(json.readString(cursor));
      json.passColon(cursor);
      if (index === undefined) {
        json.skipValue(cursor);
        if (!skipsOthers) column.state.isPartial = true;
        continue;
      }
      successors[previous] = index;
      previous = index + 1;
      const member = members[index]!;
      if (member.column.has(position)) {
        member.column.truncate(position);
        column.state.isPartial = true;
      }
      try {
        readValue(cursor, member, position);
      } catch (error) {
        throw addToPath(error, member);
      }
    }
  };
  return createShape("struct", read, members);
}

export function shapeArray(element: Shape): Shape {
  const read: Read<ListColumn> = (cursor, column, position) => {
    if (json.peek(cursor) !== json.OPEN_ARRAY) throw json.refuseType(cursor, "an array");
    column.open(position);
    for (let hasMore = json.enter(cursor, json.CLOSE_ARRAY); hasMore; hasMore = json.hasNext(cursor, json.CLOSE_ARRAY)) {
      readValue(cursor, element, column.addCheckedElement());
    }
  };
  return createShape("list", read, [element]);
}

export function shapeMap(value: Shape): Shape {
  const key = shapeString();
  const read: Read<ListColumn> = (cursor, column, position) => {
    if (json.peek(cursor) !== json.OPEN_OBJECT) throw json.refuseType(cursor, "an object");
    column.open(position);
    for (let hasMore = json.enter(cursor, json.CLOSE_OBJECT); hasMore; hasMore = json.hasNext(cursor, json.CLOSE_OBJECT)) {
      json.expectKey(cursor);
      const entry = column.addCheckedElement();
      if (!tryAddString(cursor, key.column as BytesColumn, entry)) throw new BadRecord("The key of a map has a lone surrogate.");
      json.passColon(cursor);
      readValue(cursor, value, entry);
    }
  };
  return createShape("map", read, [key, value]);
}

export type JsonKind = "boolean" | "number" | "string" | "array" | "object";

const KINDS_BY_BYTE: Readonly<Record<number, JsonKind>> = {
  [json.LETTER_T]: "boolean",
  [json.LETTER_F]: "boolean",
  [json.QUOTE]: "string",
  [json.OPEN_ARRAY]: "array",
  [json.OPEN_OBJECT]: "object",
};

/** Creates the reader for a value that can have several JSON types. Its column is a struct with one field for each of those types. */
export function shapeKinds(branches: ReadonlyMap<JsonKind, Shape>): Shape {
  const read: Read<StructColumn> = (cursor, column, position) => {
    const branch = branches.get(KINDS_BY_BYTE[json.peek(cursor)] ?? "number");
    if (branch === undefined) throw json.refuseType(cursor, [...branches.keys()].join(" or "));
    column.open(position);
    branch.read(cursor, branch.column, position);
  };
  return createUnionShape(read, [...branches.values()]);
}
