/**
 * The message indexes at the start of a Protobuf payload, which give the position of its message type in the .proto file.
 *
 * | Zigzag varints | Meaning                                                       |
 * |----------------|---------------------------------------------------------------|
 * | 0              | the first message                                             |
 * | N, I1, ..., IN | message I1 of the file, then message I2 within it, and so on |
 */
import { BinaryReader, type BinaryWriter } from "@bufbuild/protobuf/wire";
import { SchemaError } from "../../schema.ts";
import type { LinkedSchema } from "../link/link.ts";
import { listCounted } from "../map-entries.ts";
import { isMapEntry, MAX_NESTING, type MessageType, type ProtoFile, type Scope } from "../model.ts";

/**
 * Reads the message indexes at the start of a Protobuf payload, which give the position of its message type in the schema. Returns the
 * candidate types, and the bytes after the indexes. The first candidate is the type by Weir's own way of counting positions. There can be
 * others, because clients disagree on whether map entry types take up a position.
 */
export function readMessageIndexes(schema: LinkedSchema, payload: Uint8Array): { messages: MessageType[]; rest: Uint8Array } {
  const reader = new BinaryReader(payload);
  const indexes = tryReadIndexes(reader);
  if (indexes === undefined) throw new SchemaError("The record does not begin with the indexes of a Protobuf message.");
  return { messages: followIndexes(schema, indexes), rest: payload.subarray(reader.pos) };
}

export function followIndexes(schema: LinkedSchema, indexes: readonly number[]): MessageType[] {
  // These are the three ways of numbering nested messages. The first is Weir's. Go's serializers also count the implicit entry message of
  // every map. JavaScript's serializers count no map entries.
  const ways: ((scope: Scope) => readonly MessageType[])[] = [
    (scope) => listCounted(schema, scope),
    ({ messages }) => messages,
    (scope) => (scope.kind === "file" ? scope.messages : scope.messages.filter((message) => !isMapEntry(message))),
  ];
  const messages = [...new Set(ways.flatMap((list) => tryFollow(schema.file, indexes, list) ?? []))];
  if (messages.length === 0) throw new SchemaError(`The schema has no message with the indexes [${indexes.join(", ")}] of the record.`);
  return messages;
}

export function writeMessageIndexes(schema: LinkedSchema, message: MessageType, writer: BinaryWriter): BinaryWriter {
  const indexes: number[] = [];
  for (let at: Scope = message; at.kind === "message"; at = at.parent) indexes.unshift(listCounted(schema, at.parent).indexOf(at));
  if (indexes.length === 1 && indexes[0] === 0) return writer.sint32(0);
  for (const number of [indexes.length, ...indexes]) writer.sint32(number);
  return writer;
}

function tryReadIndexes(reader: BinaryReader): number[] | undefined {
  try {
    const count = reader.sint32();
    if (count < 0 || count > MAX_NESTING) return undefined;
    return count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32());
  } catch {
    return undefined;
  }
}

function tryFollow(file: ProtoFile, indexes: readonly number[], list: (scope: Scope) => readonly MessageType[]): MessageType | undefined {
  let found: MessageType | undefined;
  for (const index of indexes) {
    found = list(found ?? file)[index];
    if (found === undefined || isMapEntry(found)) return undefined;
  }
  return found;
}
