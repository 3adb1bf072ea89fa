/**
 * Finds and removes Debezium's placeholder. PostgreSQL leaves a large value that has not changed out of an update, and Debezium sends the
 * placeholder instead. A change of the primary key is such an update too, although it arrives as a deletion and an insertion.
 *
 * | Type in PostgreSQL | Placeholder |
 * |---|---|
 * | text, json, bytea | `__debezium_unavailable_value`, as text or as bytes. JSON without a schema has the bytes in base64 |
 * | an array of those | an array with that one element |
 * | integer[], bigint[], date[] | an array with one number for each of its 28 bytes |
 * | uuid[] | an array with the one UUID that is derived from it |
 * | hstore | a map with one entry, whose key and value are both that text, or the JSON text of this map |
 *
 * The search looks at decoded columns, so it is the same for all formats. Only a whole value counts, and not a text that mentions the
 * placeholder.
 */
import type { Column } from "../../schema/columns/buffers/column.ts";
import { BytesColumn, FixedColumn } from "../../schema/columns/buffers/leaves.ts";
import { ListColumn } from "../../schema/columns/buffers/nested.ts";
import type { Shape } from "../../schema/columns/shape.ts";
import { type ExactJson, parseExactJson, printExactJson } from "../../schema/exact-json.ts";
import { SchemaError } from "../../schema/schema.ts";

const TEXT = "__debezium_unavailable_value";
const NUMBERS = [...Buffer.from(TEXT)];
/** Java's `UUID.nameUUIDFromBytes` of the text. */
const UUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";
const SCALARS = [TEXT, btoa(TEXT), UUID];
/** All forms as text. Arrays and maps are JSON. */
const FORMS = [...SCALARS, ...[...SCALARS.map((each) => [each]), NUMBERS, { [TEXT]: TEXT }].map((each) => JSON.stringify(each))];
const FORMS_BY_LENGTH = Map.groupBy(
  FORMS.map((form) => Buffer.from(form)),
  ({ length }) => length,
);
/** The numbers as they lie in a column of each width. */
const NUMBERS_BY_WIDTH = new Map([
  [4, Buffer.from(Int32Array.from(NUMBERS).buffer)],
  [8, Buffer.from(BigInt64Array.from(NUMBERS, BigInt).buffer)],
]);
/** Matches every JSON text that has a placeholder, so that other texts need not be parsed. */
const SUSPECT = new RegExp([...SCALARS, NUMBERS.join("\\s*,\\s*")].join("|"));

/** Sets each of these fields to null that has a placeholder in the newest row. Returns the name of the first one. */
export function removePlaceholders(fields: readonly Shape[], row: number): string | undefined {
  let first: string | undefined;
  for (const { name, type, members, column } of fields) {
    if (!column.has(row)) continue;
    if (type === "struct") {
      const inner = removePlaceholders(members, row);
      if (inner !== undefined) first ??= `${name}.${inner}`;
    } else if (endsWithPlaceholder(column)) {
      column.truncate(row);
      first ??= name;
    }
  }
  return first;
}

/** Like `removePlaceholders`, for a row without a schema. Its fields are the JSON text of one column. */
export function removeJsonPlaceholders(column: Column, row: number): string | undefined {
  if (!(column instanceof BytesColumn) || !column.has(row)) return undefined;
  const found = findJsonPlaceholders(column.bytes, column.getStart(column.count - 1), column.getStart(column.count));
  if (found === undefined) return undefined;
  column.truncate(row);
  column.addText(row, found.cleaned);
  return found.name;
}

/** If the bytes are a JSON object with placeholders, returns the name of the first such member, and the object with nulls in their place. */
export function findJsonPlaceholders(bytes: Uint8Array, start: number, end: number): { name: string; cleaned: string } | undefined {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString();
  const object = SUSPECT.test(text) ? tryParse(text) : undefined;
  if (!(object instanceof Map)) return undefined;
  const found = [...object].filter(([, value]) => FORMS.includes(typeof value === "string" ? value : printExactJson(value)));
  for (const [name] of found) object.set(name, null);
  return found[0] && { name: found[0][0], cleaned: printExactJson(object) };
}

function tryParse(text: string): ExactJson | undefined {
  try {
    return parseExactJson(text);
  } catch (error) {
    if (error instanceof SchemaError) return undefined;
    throw error;
  }
}

/** Whether the column's newest value is a placeholder. */
function endsWithPlaceholder(column: Column): boolean {
  const last = column.count - 1;
  if (column instanceof BytesColumn) {
    const start = column.getStart(last);
    const forms = FORMS_BY_LENGTH.get(column.getStart(last + 1) - start);
    if (forms !== undefined) for (const form of forms) if (hasBytesAt(column.bytes, start, form)) return true;
    return false;
  }
  if (!(column instanceof ListColumn)) return false;
  // The first child has the elements of a list, or the keys of a map.
  const elements = column.children[0]!;
  const start = column.getStart(last);
  const length = column.getStart(last + 1) - start;
  // Null elements have no entry in `positions`, so this also rules out a list with a null.
  if (elements.positions[elements.count - length] !== start) return false;
  if (length === 1) return endsWithPlaceholder(elements);
  if (length !== NUMBERS.length || !(elements instanceof FixedColumn)) return false;
  const numbers = NUMBERS_BY_WIDTH.get(elements.width);
  return numbers !== undefined && hasBytesAt(elements.bytes, elements.getStart(elements.count - length), numbers);
}

function hasBytesAt(bytes: Uint8Array, start: number, wanted: Uint8Array): boolean {
  for (let at = 0; at < wanted.length; at++) if (bytes[start + at] !== wanted[at]) return false;
  return true;
}
