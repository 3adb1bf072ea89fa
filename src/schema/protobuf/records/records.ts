/**
 * Converts between Protobuf record payloads and JSON text in Protobuf's standard JSON mapping. The JSON has the field names of the .proto
 * file, not their camelCase forms.
 */

import { isUtf8 } from "node:buffer";
import {
  create,
  createFileRegistry,
  createRegistry,
  type DescMessage,
  fromBinary,
  fromJson,
  type Registry,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import * as wkt from "@bufbuild/protobuf/wkt";
import { parseExactJson, printExactJson } from "../../exact-json.ts";
import { MAX_DECODED_BYTES, MAX_DEPTH } from "../../limits.ts";
import { type Dialect, SchemaError, UNKNOWN_FIELDS_MARK } from "../../schema.ts";
import { translateErrors } from "../library-errors.ts";
import type { LinkedSchema } from "../link/link.ts";
import { getLocalName, listMessages, type MessageType } from "../model.ts";
import { clip, show } from "../origin.ts";
import { checkWire, refuseSize } from "./check-wire.ts";
import { makeExample } from "./example.ts";
import { fromLibrary, toLibrary } from "./json-numbers.ts";
import { followIndexes, readMessageIndexes, writeMessageIndexes } from "./message-indexes.ts";

/** Google's well-known types, which a google.protobuf.Any in a record may contain even if the schema does not import them. */
const WELL_KNOWN = createRegistry(
  wkt.file_google_protobuf_any,
  wkt.file_google_protobuf_duration,
  wkt.file_google_protobuf_empty,
  wkt.file_google_protobuf_field_mask,
  wkt.file_google_protobuf_struct,
  wkt.file_google_protobuf_timestamp,
  wkt.file_google_protobuf_wrappers,
);

const registries = new WeakMap<LinkedSchema, Registry>();
const longerMessages = new WeakMap<MessageType, readonly MessageType[]>();

export function decodeRecord(schema: LinkedSchema, payload: Uint8Array, messageName?: string): string {
  const { message, rest } =
    messageName === undefined ? chooseMessage(schema, payload) : { message: findMessage(schema, messageName), rest: payload };
  if (messageName !== undefined) checkChosenMessage(schema, message, rest);
  const { text, unknownFields } = decodeMessage(schema, message, rest);
  return unknownFields === 0 ? text : text + UNKNOWN_FIELDS_MARK;
}

/**
 * Finds the message type of a payload. If its indexes may mean several types, it prefers one for which the bytes have no unknown fields.
 * `rest` is what follows the message indexes.
 */
export function chooseMessage(schema: LinkedSchema, payload: Uint8Array): { message: MessageType; rest: Uint8Array } {
  const { messages, rest } = readMessageIndexes(schema, payload);
  const fitsExactly = (each: MessageType) => holds(() => countUnknownFields(schema, each, rest) === 0);
  const message = (messages.length > 1 ? messages.find(fitsExactly) : undefined) ?? messages[0]!;
  return { message, rest };
}

export function decodeMessage(schema: LinkedSchema, message: MessageType, bytes: Uint8Array): { text: string; unknownFields: number } {
  return useLibrary(schema, message, (type, registry) => {
    const { unknownFields } = checkWire(type, bytes, registry);
    const json = toJson(type, fromBinary(type, bytes, { recursionLimit: MAX_DEPTH }), { registry, useProtoFieldName: true });
    const text = printExactJson(fromLibrary(type, json, registry));
    if (Buffer.byteLength(text) > MAX_DECODED_BYTES) throw refuseSize();
    return { text, unknownFields };
  });
}

export function encodeRecord(schema: LinkedSchema, text: string, messageName: string | undefined, dialect?: Dialect): Uint8Array {
  const message = findMessage(schema, messageName);
  if (Buffer.byteLength(text) > MAX_DECODED_BYTES) throw refuseSize();
  // The JSON may be twice as deep as the record, because a repeated message field takes two levels: an array and an object.
  const json = parseExactJson(text, "The record", 2 * MAX_DEPTH);
  return useLibrary(schema, message, (type, registry) => {
    const bytes = toBinary(type, fromJson(type, toLibrary(type, json, registry, dialect), { registry, recursionLimit: 2 * MAX_DEPTH }));
    checkWire(type, bytes, registry);
    return writeMessageIndexes(schema, message, new BinaryWriter()).raw(bytes).finish();
  });
}

export function printExample(schema: LinkedSchema, messageName: string | undefined): string {
  return useLibrary(schema, findMessage(schema, messageName), (type) => printExactJson(makeExample(type)));
}

/**
 * Counts the fields in `bytes` that the message type does not declare. Throws a SchemaError if the bytes are not a valid encoding of that
 * type.
 */
export function countUnknownFields(schema: LinkedSchema, message: MessageType, bytes: Uint8Array): number {
  return useLibrary(schema, message, (type, registry) => checkWire(type, bytes, registry).unknownFields);
}

/**
 * Checks a record against a message type that the user has chosen. `bytes` is plain Protobuf, without the message indexes of Confluent's
 * wire format. Unknown fields are allowed, because a newer version of the message may have more fields. But unrelated data often parses as
 * a message with unknown fields too. Throws a SchemaError if the bytes look like unrelated data.
 */
export function checkChosenMessage(schema: LinkedSchema, message: MessageType, bytes: Uint8Array): void {
  const walk = (each: MessageType) => useLibrary(schema, each, (type, registry) => checkWire(type, bytes, registry));
  const { undeclared, hasDeclaredField } = walk(message);
  if (undeclared === undefined) return;
  const reject = (reason: string) =>
    new SchemaError(`The record has field ${undeclared.number}, which ${show(undeclared.owner)} does not declare. ${reason}`);
  if (!hasDeclaredField) throw reject("It has no declared field.");
  if (isTextLine(bytes)) throw reject("It is a line of text.");
  const longer = listLongerMessages(schema, message).find((each) => holds(() => walk(each).undeclared === undefined));
  if (longer !== undefined) throw reject(`It fits ${show(longer.fullName)}. Choose that message, or a version that has the field.`);
}

/**
 * Whether the bytes are one line of UTF-8 text without control characters. A real Protobuf message hardly ever is. The tags of the fields 1
 * to 3, small numbers and short lengths are all control characters.
 */
function isTextLine(bytes: Uint8Array): boolean {
  const end = bytes.findLastIndex((byte) => byte !== 0x0a && byte !== 0x0d) + 1;
  return bytes.subarray(0, end).every((byte) => byte >= 0x20) && isUtf8(bytes);
}

/**
 * Returns the other messages of the file that have all fields of `message` and more. For example, the message of a record's value often
 * repeats the fields of its key.
 */
function listLongerMessages(schema: LinkedSchema, message: MessageType): readonly MessageType[] {
  const repeats = (other: MessageType) =>
    other.fields.length > message.fields.length &&
    message.fields.every(({ proto }) => other.fieldsByNumber.get(proto.number)?.proto.name === proto.name);
  return longerMessages.getOrInsertComputed(message, () => listMessages(schema.file).filter(repeats));
}

/** Returns the result of `check`, or false if it throws a SchemaError because the bytes are invalid. */
function holds(check: () => boolean): boolean {
  try {
    return check();
  } catch (error) {
    if (error instanceof SchemaError) return false;
    throw error;
  }
}

export function findMessage(schema: LinkedSchema, name: string | undefined): MessageType {
  const { file } = schema;
  if (file.messages.length === 0) throw new SchemaError("The schema has no message.");
  if (name === undefined) return file.messages[0]!;
  if (/^\d+(?:\.\d+)*$/.test(name)) return followIndexes(schema, name.split(".").map(Number))[0]!;
  const messages = listMessages(file);
  const found = messages.find(({ fullName }) => fullName === name) ?? messages.find((message) => getLocalName(message) === name);
  if (found !== undefined) return found;
  throw new SchemaError(
    `The schema has no message ${show(name)}. It has ${clip(messages.map(({ fullName }) => fullName).join(", "), 200)}.`,
  );
}

export function useLibrary<Result>(
  schema: LinkedSchema,
  message: MessageType,
  use: (type: DescMessage, registry: Registry) => Result,
): Result {
  return translateErrors(
    () => {
      if (!registries.has(schema)) registries.set(schema, buildRegistry(schema));
      const registry = registries.get(schema)!;
      return use(registry.getMessage(message.fullName)!, registry);
    },
    (cause) => {
      if (!cause.includes("call stack"))
        return new SchemaError(`The record does not fit the schema: ${clip(cause.replace(/\s+/g, " ").replace(/\.$/, ""), 300)}.`);
      // The Protobuf library prepares all reachable message types by recursion, and has overflowed the stack. Discard its type registry.
      // Otherwise it would keep the half-prepared types, and skip their fields in later records.
      registries.delete(schema);
      return new SchemaError("The record cannot be converted, because the chain of its message types is too long.");
    },
  );
}

function buildRegistry({ symbols }: LinkedSchema): Registry {
  const registry = createFileRegistry(create(wkt.FileDescriptorSetSchema, { file: symbols.files.map(({ proto }) => proto) }));
  for (const type of registry) if (type.kind === "message" && !wkt.hasCustomJsonRepresentation(type)) separateNames(type);
  return createRegistry(WELL_KNOWN, registry);
}

/**
 * Gives each field a unique property name in the library's objects. Otherwise the library would store a_b and aB in the same property, and
 * one field's JSON name could hide another field's own name.
 */
function separateNames(message: DescMessage): void {
  const names = new Set(message.fields.map(({ name }) => name));
  for (const [index, oneof] of message.oneofs.entries()) Object.assign(oneof, { localName: `oneof${index}` });
  for (const field of message.fields) {
    Object.assign(field, { localName: `field${field.number}`, jsonName: names.has(field.jsonName) ? field.name : field.jsonName });
  }
}
