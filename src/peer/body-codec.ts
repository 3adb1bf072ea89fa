/**
 * Encodes the messages between brokers as JSON text. What JSON lacks is an object with the key "$":
 *
 *   Uint8Array   {"$": "bytes", "value": base64}
 *   Map          {"$": "map", "value": [[key, value], ...]}
 *   an object that has the key "$" itself   {"$": "object", "value": [[key, value], ...]}
 *
 * A property that is undefined is left out. Anything else (bigint, NaN, class instances) is a bug of the caller.
 */
import { AssertionFailure, assert } from "../base/assert.ts";

const TAG = "$";

export function encodeBody(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(toJson(value)));
}

/** Throws on anything that `encodeBody` does not write. */
export function decodeBody(bytes: Uint8Array): unknown {
  return fromJson(JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()));
}

function toJson(value: unknown): unknown {
  switch (typeof value) {
    case "string":
    case "boolean":
      return value;
    case "number":
      if (!Number.isFinite(value)) throw new AssertionFailure(`${value} cannot be sent to a peer`);
      return value;
    case "object":
      return value === null ? null : objectToJson(value);
    default:
      assert(false, `a ${typeof value} cannot be sent to a peer`);
  }
}

function objectToJson(value: object): unknown {
  if (Array.isArray(value)) return value.map(toJson);
  if (value instanceof Uint8Array) {
    return { [TAG]: "bytes", value: Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64") };
  }
  if (value instanceof Map) return { [TAG]: "map", value: Array.from(value, ([key, held]) => [toJson(key), toJson(held)]) };
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null)
    throw new AssertionFailure(`a ${value.constructor?.name} cannot be sent to a peer`);
  const converted = convertProperties({ ...value }, toJson);
  if (!Object.hasOwn(value, TAG)) return converted;
  return { [TAG]: "object", value: Object.entries(converted).filter(([, held]) => held !== undefined) };
}

/** In place. Only own properties are assigned, so a key "__proto__" stays a plain key. */
function convertProperties(object: Record<string, unknown>, convert: (held: unknown) => unknown): Record<string, unknown> {
  for (const key of Object.keys(object)) {
    const held = object[key];
    const converted = held === undefined ? held : convert(held);
    if (converted !== held) object[key] = converted;
  }
  return object;
}

function fromJson(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(fromJson);
  if (!Object.hasOwn(value, TAG)) return convertProperties(value as Record<string, unknown>, fromJson);
  const { [TAG]: tag, value: held } = value as { readonly [TAG]: unknown; readonly value: unknown };
  if (tag === "bytes" && typeof held === "string") return new Uint8Array(Buffer.from(held, "base64"));
  if (tag === "map") return new Map(entriesFromJson(held));
  if (tag === "object") return Object.fromEntries(entriesFromJson(held));
  throw new TypeError(`unknown tag ${JSON.stringify(tag)}`);
}

function entriesFromJson(held: unknown): [unknown, unknown][] {
  if (!Array.isArray(held)) throw new TypeError("entries are missing");
  return held.map((entry: unknown) => {
    if (!Array.isArray(entry) || entry.length !== 2) throw new TypeError("an entry is not a pair");
    return [fromJson(entry[0]), fromJson(entry[1])];
  });
}
