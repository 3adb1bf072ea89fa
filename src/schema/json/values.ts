/** JSON values as JSON Schema sees them: their types, their equality, and how messages show them. */
import { type ExactJson, ExactNumber, printExactJson } from "../exact-json.ts";
import { isInteger, parseDecimal } from "./decimal.ts";

/**
 * The JSON types as bits, so that a set of types is a bit mask. The type "number" has two bits, INTEGER and FRACTION, so that "integer" is
 * a subset of it.
 */
export const NULL = 1;
export const BOOLEAN = 2;
export const INTEGER = 4;
export const FRACTION = 8;
export const STRING = 16;
export const ARRAY = 32;
export const OBJECT = 64;
export const NUMBER = INTEGER | FRACTION;
export const ALL_TYPES = 127;

export const TYPES_BY_NAME: ReadonlyMap<string, number> = new Map([
  ["object", OBJECT],
  ["array", ARRAY],
  ["string", STRING],
  ["number", NUMBER],
  ["integer", INTEGER],
  ["boolean", BOOLEAN],
  ["null", NULL],
]);

export function nameTypes(types: number): string[] {
  const named = types & FRACTION ? types & ~INTEGER : types & ~FRACTION;
  const isNamed = (mask: number) => (named & (mask === NUMBER ? FRACTION : mask)) !== 0;
  return [...TYPES_BY_NAME].filter(([, mask]) => isNamed(mask)).map(([name]) => name);
}

export function getType(value: ExactJson): number {
  if (value instanceof ExactNumber) return isInteger(parseDecimal(value.text)) ? INTEGER : FRACTION;
  if (value instanceof Map) return OBJECT;
  if (Array.isArray(value)) return ARRAY;
  if (value === null) return NULL;
  return typeof value === "string" ? STRING : BOOLEAN;
}

/** Returns a key that is equal for equal values. 1.0 equals 1, and the order of keys does not matter. */
export function toValueKey(value: ExactJson): string {
  if (value instanceof ExactNumber) {
    const { sign, digits, exponent } = parseDecimal(value.text);
    return `${sign < 0 ? "-" : ""}${digits}e${exponent}`;
  }
  if (Array.isArray(value)) return `[${value.map(toValueKey).join()}]`;
  if (!(value instanceof Map)) return JSON.stringify(value);
  const members = [...value].map(([key, member]) => `${JSON.stringify(key)}:${toValueKey(member)}`);
  return `{${members.sort().join()}}`;
}

/**
 * Converts exactly parsed JSON to plain JavaScript values for the validator library ajv. Numbers are rounded to doubles, and objects have
 * no prototype. `originals` is filled with a mapping from each new array and object to the one that it was converted from.
 */
export function toPlain(value: ExactJson, originals?: Map<unknown, ExactJson>): unknown {
  if (value instanceof ExactNumber) return Number(value.text);
  if (value === null || typeof value !== "object") return value;
  const plain = Array.isArray(value) ? [] : Object.create(null);
  for (const [key, member] of value.entries()) plain[key] = toPlain(member, originals);
  originals?.set(plain, value);
  return plain;
}

/** Converts a result of `JSON.parse` to an `ExactJson` value. The caller must know that parsing has not rounded any number. */
export function toExact(plain: unknown): ExactJson {
  if (typeof plain === "number") return new ExactNumber(String(plain));
  if (plain === null || typeof plain !== "object") return plain as ExactJson;
  return Array.isArray(plain) ? plain.map(toExact) : new Map(Object.entries(plain).map(([key, member]) => [key, toExact(member)]));
}

/** Makes user-supplied text safe for an error message. It truncates the text, and escapes line breaks and other control characters. */
export function clip(text: string, maxLength = 100): string {
  const line = text.slice(0, maxLength).replace(/[\p{Cc}\u2028\u2029]/gu, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return text.length > maxLength ? `${line.toWellFormed()}…` : line;
}

export function show(value: ExactJson): string {
  return clip(printExactJson(value));
}

/** Extends a JSON pointer for a message. */
export function extendPath(path: string, key: string | number): string {
  return `${path}/${clip(String(key)).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}
