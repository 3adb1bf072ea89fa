/**
 * Validates a produced Protobuf value without building a message object. It rejects everything that Protobuf's parsers reject. It also
 * rejects a field with the wrong wire type, which those parsers would silently drop. Unlike `check-wire.ts`, it does not apply the limits
 * for conversion to JSON, and does not look inside a google.protobuf.Any.
 */
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";
import { MAX_DEPTH } from "../../limits.ts";
import { SchemaError } from "../../schema.ts";
import { isUtf8Between, type ValueCheck } from "../../value-check.ts";
import type { LinkedSchema } from "../link/link.ts";
import { show } from "../origin.ts";
import { getWireFields, toWireField, type WireField } from "./check-wire.ts";
import { readMessageIndexes } from "./message-indexes.ts";
import { useLibrary } from "./records.ts";

const NO_BYTES = Buffer.alloc(0);
const NONE: readonly number[] = [];

/** The fields of a message, of a map's entry, or of an unknown group. */
interface Fields {
  readonly name: string;
  readonly byNumber: ReadonlyMap<number, WireField>;
  readonly required: readonly number[];
  /** The message type whose extensions may occur among these fields. It is undefined for a map's entry and for an unknown group. */
  readonly message: DescMessage | undefined;
}

export function makeProtobufCheck(schema: LinkedSchema): ValueCheck {
  // A value begins with message indexes, which identify its message type in the schema. Most values have the same indexes as the previous
  // value, so the last indexes and their validators are cached.
  let indexes = NO_BYTES;
  let walks: readonly Walk[] = [];
  return (bytes, start, end) => {
    let isSame = indexes.length > 0 && indexes.length <= end - start;
    for (let at = 0; isSame && at < indexes.length; at++) isSame = indexes[at] === bytes[start + at];
    if (!isSame) {
      const { messages, rest } = readIndexes(schema, bytes.subarray(start, end));
      walks = messages.map((message) => useLibrary(schema, message, (type, registry) => new Walk(type, registry)));
      indexes = Buffer.from(bytes.subarray(start, end - rest.length));
    }
    // A value's message indexes give the position of its message type in the schema. Clients disagree on whether map entry types take up
    // positions, so there can be several candidate types. The value is valid if it matches any of them.
    let first: SchemaError | undefined;
    for (const walk of walks) {
      try {
        return walk.check(bytes, start + indexes.length, end);
      } catch (error) {
        if (!(error instanceof SchemaError)) throw error;
        first ??= error;
      }
    }
    throw first;
  };
}

function readIndexes(schema: LinkedSchema, payload: Uint8Array): ReturnType<typeof readMessageIndexes> {
  try {
    return readMessageIndexes(schema, payload);
  } catch (error) {
    throw error instanceof SchemaError ? new SchemaError("The value does not begin with the indexes of a message of the schema.") : error;
  }
}

const fieldsOfMessages = new WeakMap<DescMessage, Fields>();

function listFields(message: DescMessage): Fields {
  const required = message.fields.filter(({ presence }) => presence === FeatureSet_FieldPresence.LEGACY_REQUIRED);
  return { name: message.typeName, byNumber: getWireFields(message), required: required.map(({ number }) => number), message };
}

const getFields = (message: DescMessage): Fields => fieldsOfMessages.getOrInsertComputed(message, listFields);
const invalid = (name: string, problem: string): SchemaError => new SchemaError(`At ${show(name)}: ${problem}`);
const NO_FIELDS: ReadonlyMap<number, WireField> = new Map();

class Walk {
  readonly #root: Fields;
  readonly #registry: Registry;
  #bytes: Buffer = NO_BYTES;
  #at = 0;

  constructor(root: DescMessage, registry: Registry) {
    this.#root = getFields(root);
    this.#registry = registry;
  }

  check(bytes: Buffer, start: number, end: number): void {
    this.#bytes = bytes;
    this.#at = start;
    try {
      this.#checkFields(this.#root, end, 1, 0);
    } finally {
      this.#bytes = NO_BYTES;
    }
  }

  /**
   * Validates the fields of one Protobuf message. For a message that is encoded as a group, `group` is the field number of the tag that
   * ends it. Otherwise `group` is 0, and the message ends at `end`.
   */
  #checkFields({ name, byNumber, required, message }: Fields, end: number, depth: number, group: number): void {
    if (depth > MAX_DEPTH) throw invalid(name, `The value is nested more than ${MAX_DEPTH} levels deep.`);
    const missing = required.length === 0 ? undefined : new Set(required);
    while (group !== 0 || this.#at < end) {
      const tag = this.#readVarint(name, end, 5);
      const number = tag >>> 3;
      const wireType = tag & 7;
      if (wireType === WireType.EndGroup && number === group && group !== 0) break;
      if (number === 0 || tag > 0xffffffff || wireType === WireType.EndGroup || wireType > WireType.Bit32) {
        throw invalid(name, "A tag is damaged.");
      }
      missing?.delete(number);
      const field = byNumber.get(number) ?? this.#findExtension(message, number);
      if (field === undefined || wireType === field.wireType) this.#checkValue(field, field?.name ?? name, wireType, number, end, depth);
      else if (wireType === WireType.LengthDelimited && field.isRepeated && field.message === undefined) {
        const packedEnd = this.#readEnd(field.name, end);
        while (this.#at < packedEnd) this.#checkValue(field, field.name, field.wireType, number, packedEnd, depth);
      } else throw invalid(field.name, `The field has wire type ${wireType}, not ${field.wireType}.`);
    }
    if (missing === undefined) return;
    for (const number of missing) throw invalid(byNumber.get(number)!.name, "The required field is missing.");
  }

  #findExtension(message: DescMessage | undefined, number: number): WireField | undefined {
    const extension = message && this.#registry.getExtensionFor(message, number);
    return extension && toWireField(extension);
  }

  /** Validates and skips one value of a Protobuf field. `field` is undefined if the schema does not declare the field. */
  #checkValue(field: WireField | undefined, name: string, wireType: WireType, number: number, end: number, depth: number): void {
    if (wireType === WireType.Varint) this.#readVarint(name, end, 10);
    else if (wireType === WireType.StartGroup) this.#checkFields(listInner(field, name), end, depth + 1, number);
    else if (wireType === WireType.LengthDelimited) {
      const valueEnd = this.#readEnd(name, end);
      if (field?.message !== undefined || field?.entry !== undefined) this.#checkFields(listInner(field, name), valueEnd, depth + 1, 0);
      else if (field?.isUtf8 === true && !isUtf8Between(this.#bytes, this.#at, valueEnd))
        throw invalid(name, "A string is not valid UTF-8.");
      this.#at = valueEnd;
    } else {
      this.#at += wireType === WireType.Bit32 ? 4 : 8;
      if (this.#at > end) throw invalid(name, "The value ends too early.");
    }
  }

  /** Reads a length, and returns where the value ends. */
  #readEnd(name: string, end: number): number {
    const valueEnd = this.#readVarint(name, end, 5) + this.#at;
    if (valueEnd > end) throw invalid(name, "The value ends too early.");
    return valueEnd;
  }

  #readVarint(name: string, end: number, maxBytes: number): number {
    let value = 0;
    for (let left = maxBytes, weight = 1; left > 0; left--, weight *= 128) {
      if (this.#at >= end) throw invalid(name, "The value ends too early.");
      const byte = this.#bytes[this.#at++]!;
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
    }
    throw invalid(name, "A varint is too long.");
  }
}

function listInner(field: WireField | undefined, name: string): Fields {
  return field?.message ? getFields(field.message) : { name, byNumber: field?.entry ?? NO_FIELDS, required: NONE, message: undefined };
}
