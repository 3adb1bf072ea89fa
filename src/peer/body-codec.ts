/**
 * Encodes the messages between brokers as JSON text. A value that JSON cannot express is written as an object with the key "$":
 *
 *   Uint8Array   {"$": "bytes", "value": base64}
 *   Map          {"$": "map", "value": [[key, value], ...]}
 *   an object that has the key "$" itself   {"$": "object", "value": [[key, value], ...]}
 *
 * A property that is undefined is left out. Anything else (bigint, NaN, class instances) is a bug of the caller.
 */
import { AssertionFailure, assert } from "../base/assert.ts";

const TAG = "$";

/**
 * Pairs of property names [from, to], for properties that have another name on the wire than in the code. They are renamed at any depth of
 * a message. So they must not be used for messages with objects whose keys a user chooses.
 */
export type Renames = readonly (readonly [from: string, to: string])[];

export function encodeBody(value: unknown, renames: Renames = []): Uint8Array {
  return Buffer.from(JSON.stringify(toJson(value, renames)));
}

/** Decodes a body, and throws on anything that `encodeBody` does not write. `chooseRenames` receives the plain JSON value. */
export function decodeBody(bytes: Uint8Array, chooseRenames?: (json: unknown) => Renames): unknown {
  const json: unknown = JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString());
  return fromJson(json, chooseRenames?.(json) ?? []);
}

type Convert = (value: unknown, renames: Renames) => unknown;

function toJson(value: unknown, renames: Renames): unknown {
  switch (typeof value) {
    case "string":
    case "boolean":
      return value;
    case "number":
      if (!Number.isFinite(value)) throw new AssertionFailure(`${value} cannot be sent to a peer`);
      return value;
    case "object":
      return value === null ? null : objectToJson(value, renames);
    default:
      assert(false, `a ${typeof value} cannot be sent to a peer`);
  }
}

function objectToJson(value: object, renames: Renames): unknown {
  if (Array.isArray(value)) return value.map((item) => toJson(item, renames));
  if (value instanceof Uint8Array) {
    return { [TAG]: "bytes", value: Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64") };
  }
  if (value instanceof Map) return { [TAG]: "map", value: Array.from(value, (entry) => toJson(entry, renames)) };
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null)
    throw new AssertionFailure(`a ${value.constructor?.name} cannot be sent to a peer`);
  const converted = convertProperties(tryRename(value as Record<string, unknown>, renames) ?? { ...value }, toJson, renames);
  if (!Object.hasOwn(value, TAG)) return converted;
  return { [TAG]: "object", value: Object.entries(converted).filter(([, held]) => held !== undefined) };
}

/** Returns a copy of the object with its properties renamed, or undefined if it has none of the old names. */
function tryRename(object: Record<string, unknown>, renames: Renames): Record<string, unknown> | undefined {
  let result: Record<string, unknown> | undefined;
  for (const [from, to] of renames) {
    if (!(from in object)) continue;
    const source = result ?? object;
    result = {};
    for (const key in source) result[key === from ? to : key] = source[key];
  }
  return result;
}

/** Converts the properties in place. Only own properties are assigned, so a key "__proto__" stays a plain key. */
function convertProperties(object: Record<string, unknown>, convert: Convert, renames: Renames): Record<string, unknown> {
  for (const key of Object.keys(object)) {
    const held = object[key];
    const converted = held === undefined ? held : convert(held, renames);
    if (converted !== held) object[key] = converted;
  }
  return object;
}

function fromJson(value: unknown, renames: Renames): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => fromJson(item, renames));
  const object = value as Record<string, unknown>;
  if (!Object.hasOwn(object, TAG)) return convertProperties(tryRename(object, renames) ?? object, fromJson, renames);
  const { [TAG]: tag, value: held } = object;
  if (tag === "bytes" && typeof held === "string") return new Uint8Array(Buffer.from(held, "base64"));
  if (tag === "map") return new Map(entriesFromJson(held, renames));
  if (tag === "object") return Object.fromEntries(entriesFromJson(held, renames));
  throw new TypeError(`unknown tag ${JSON.stringify(tag)}`);
}

function entriesFromJson(held: unknown, renames: Renames): [unknown, unknown][] {
  if (!Array.isArray(held)) throw new TypeError("entries are missing");
  return held.map((entry: unknown) => {
    if (!Array.isArray(entry) || entry.length !== 2) throw new TypeError("an entry is not a pair");
    return [fromJson(entry[0], renames), fromJson(entry[1], renames)];
  });
}
