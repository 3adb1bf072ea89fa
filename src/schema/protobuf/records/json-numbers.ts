/**
 * Converts between Weir's `ExactJson`, in which numbers keep their text, and the JSON values of the library @bufbuild/protobuf, in which
 * all numbers are doubles. The Protobuf type of each field decides how its number is converted.
 */
import { type DescExtension, type DescField, type DescMessage, type JsonValue, type Registry, ScalarType } from "@bufbuild/protobuf";
import { hasCustomJsonRepresentation, isWrapperDesc } from "@bufbuild/protobuf/wkt";
import { type ExactJson, ExactNumber } from "../../exact-json.ts";
import { showFloat, toJavaNumber, tryScale } from "../../numbers.ts";
import { type Dialect, SchemaError } from "../../schema.ts";
import { clip, show } from "../origin.ts";
import { getIntegerRange } from "../syntax/literals.ts";
import { findAnyType } from "./check-wire.ts";

const MAX_INTEGER_DIGITS = 20;

type ConvertScalar = (type: ScalarType, json: ExactJson, path: string) => ExactJson;

/** Converts the library's JSON to exact JSON. A float gets the fewest digits that identify it: 0.1, not 0.10000000149011612. */
export function fromLibrary(message: DescMessage, json: JsonValue, registry: Registry): ExactJson {
  return new Walk(registry, shortenFloat).convertMessage(message, toExact(json), message.name);
}

/** Converts exact JSON to the library's JSON. A 64-bit integer becomes a string, which the library reads exactly. */
export function toLibrary(message: DescMessage, json: ExactJson, registry: Registry, dialect?: Dialect): JsonValue {
  return toPlain(
    new Walk(registry, dialect === "rest-proxy" ? prepareLeniently : prepareNumber).convertMessage(message, json, message.name),
  );
}

const fieldsOfMessages = new WeakMap<DescMessage, ReadonlyMap<string, DescField>>();

class Walk {
  readonly #registry: Registry;
  readonly #convertScalar: ConvertScalar;

  constructor(registry: Registry, convertScalar: ConvertScalar) {
    this.#registry = registry;
    this.#convertScalar = convertScalar;
  }

  /**
   * Converts the scalars in the JSON of a message. A value of the wrong JSON type is returned unchanged, and @bufbuild/protobuf rejects it
   * later.
   */
  convertMessage(message: DescMessage, json: ExactJson, path: string): ExactJson {
    if (isWrapperDesc(message)) return this.#convertScalar(message.fields[0].scalar, json, path);
    if (!(json instanceof Map)) return json;
    if (message.typeName === "google.protobuf.Any") return this.#convertAny(json, path);
    if (hasCustomJsonRepresentation(message)) return json;
    for (const [key, value] of json) {
      const field = this.#findField(message, key);
      if (field === undefined)
        throw new SchemaError(`The record has ${show(key)} at ${clip(path)}, but ${show(message.typeName)} has no such field.`);
      json.set(key, this.#convertField(field, value, `${path}.${key}`));
    }
    return json;
  }

  #convertAny(json: Map<string, ExactJson>, path: string): ExactJson {
    const url = json.get("@type");
    if (typeof url !== "string") return json;
    const type = findAnyType(url, this.#registry);
    json.delete("@type");
    if (!hasCustomJsonRepresentation(type)) this.convertMessage(type, json, path);
    else if (json.has("value")) json.set("value", this.convertMessage(type, json.get("value")!, path));
    return new Map([["@type", url], ...json]);
  }

  #findField(message: DescMessage, key: string): DescField | DescExtension | undefined {
    if (!fieldsOfMessages.has(message)) {
      fieldsOfMessages.set(message, new Map(message.fields.flatMap((field) => [field.name, field.jsonName].map((name) => [name, field]))));
    }
    const extension = key.startsWith("[") && key.endsWith("]") ? this.#registry.getExtension(key.slice(1, -1)) : undefined;
    return extension?.extendee === message ? extension : fieldsOfMessages.get(message)!.get(key);
  }

  #convertField(field: DescField | DescExtension, json: ExactJson, path: string): ExactJson {
    const convert = (value: ExactJson, at: string) => {
      if (field.message !== undefined) return this.convertMessage(field.message, value, at);
      return field.scalar === undefined ? value : this.#convertScalar(field.scalar, value, at);
    };
    if (field.fieldKind === "list") return Array.isArray(json) ? json.map((item, index) => convert(item, `${path}[${index}]`)) : json;
    if (field.fieldKind !== "map") return convert(json, path);
    if (!(json instanceof Map)) return json;
    return new Map([...json].map(([key, value]) => [key, convert(value, `${path}[${show(key)}]`)]));
  }
}

function shortenFloat(type: ScalarType, json: ExactJson): ExactJson {
  const isFloat = type === ScalarType.FLOAT && json instanceof ExactNumber && Number(json.text) !== 0;
  return isFloat ? new ExactNumber(showFloat(Number(json.text))) : json;
}

/**
 * Converts a scalar as leniently as Java's Protobuf JSON parser does. It accepts a number or a boolean for a string, and a boolean in
 * quotes.
 */
function prepareLeniently(type: ScalarType, json: ExactJson, path: string): ExactJson {
  if (type === ScalarType.STRING && json instanceof ExactNumber && Number.isFinite(Number(json.text))) return toJavaNumber(json.text);
  if (type === ScalarType.STRING && typeof json === "boolean") return String(json);
  if (type === ScalarType.BOOL && (json === "true" || json === "false")) return json === "true";
  return prepareNumber(type, json, path);
}

function prepareNumber(type: ScalarType, json: ExactJson, path: string): ExactJson {
  const range = getIntegerRange(type as number);
  if (range === undefined || json === null) return json;
  const text = json instanceof ExactNumber ? json.text : json;
  // Protobuf's JSON mapping allows 1e3 and 1.0 for an integer.
  const value = typeof text === "string" ? tryScale(text, 0, MAX_INTEGER_DIGITS) : undefined;
  if (value === undefined || value < range[0] || value > range[1]) {
    throw new SchemaError(`The record needs an integer between ${range[0]} and ${range[1]} at ${clip(path)}.`);
  }
  return String(value);
}

function toExact(json: JsonValue): ExactJson {
  if (typeof json === "number") return new ExactNumber(Object.is(json, -0) ? "-0" : String(json));
  if (json === null || typeof json !== "object") return json;
  return Array.isArray(json) ? json.map(toExact) : new Map(Object.entries(json).map(([key, value]) => [key, toExact(value)]));
}

function toPlain(json: ExactJson): JsonValue {
  if (json instanceof ExactNumber) {
    if (!Number.isFinite(Number(json.text)))
      throw new SchemaError(`The number ${clip(json.text)} in the record is too large for a double.`);
    return Number(json.text);
  }
  if (json instanceof Map) return Object.fromEntries([...json].map(([key, value]) => [key, toPlain(value)]));
  return Array.isArray(json) ? json.map(toPlain) : json;
}
