/** Formats Avro types, values and paths for error messages. Long inputs are truncated, so that a message has a bounded length. */

import { listSome } from "../../base/text/list-some.ts";
import { type ExactJson, ExactNumber, printExactJson } from "../exact-json.ts";
import { type AvroType, isNamed } from "./model.ts";

const MAX_QUOTED = 100;
const MAX_SHOWN = 240;
const MAX_LISTED = 8;

/** Leaves out the middle of a long text. */
export function clip(text: string, maxLength = MAX_SHOWN): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength / 2)}...${text.slice(-maxLength / 2)}`.toWellFormed();
}

export function quote(text: string): string {
  return JSON.stringify(clip(text, MAX_QUOTED));
}

export function quoteAll(texts: readonly string[]): string {
  return listSome(texts, MAX_LISTED, { show: quote });
}

export function showValue(value: ExactJson | undefined): string {
  if (value === undefined) return "nothing";
  if (typeof value === "string") return quote(value);
  if (value instanceof ExactNumber) return clip(value.text, MAX_QUOTED);
  if (value instanceof Map) return "an object";
  return Array.isArray(value) ? "an array" : String(value);
}

/** Prints a type as it is written in a schema, with named types as their full names. */
export function showType(type: AvroType): string {
  return clip(writeType(type));
}

function writeType(type: AvroType): string {
  if (isNamed(type)) return `"${type.fullName}"`;
  if (type.kind === "union") return `[${type.branches.map(showType).join(",")}]`;
  const members = [`"type":"${type.kind}"`];
  if ("element" in type) members.push(`"${type.kind === "array" ? "items" : "values"}":${showType(type.element)}`);
  for (const key of ["logicalType", "precision", "scale"]) {
    if (type.properties.has(key)) members.push(`"${key}":${printExactJson(type.properties.get(key)!)}`);
  }
  return members.length === 1 ? `"${type.kind}"` : `{${members.join(",")}}`;
}
