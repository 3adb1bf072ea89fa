/**
 * Encodes and decodes the records of the internal topics `__consumer_offsets`, `__transaction_state` and `__share_group_state`. A key is an
 * int16 record type followed by the key's fields. A value is an int16 version followed by the value's fields.
 */
import type { CoordinatorRecordDefinition } from "./api-definition.ts";
import { DecodeError } from "./codec-error.ts";
import { Reader } from "./reader.ts";
import { ScratchWriter } from "./scratch-writer.ts";

const scratch = new ScratchWriter();

export function encodeRecordKey<Key, Value>(definition: CoordinatorRecordDefinition<Key, Value>, key: Key): Uint8Array {
  const writer = scratch.take();
  writer.writeInt16(definition.type);
  definition.writeKey(writer, key);
  return scratch.finish(writer);
}

export function encodeRecordValue<Key, Value>(
  definition: CoordinatorRecordDefinition<Key, Value>,
  value: Value,
  version: number,
): Uint8Array {
  const writer = scratch.take();
  writer.writeInt16(version);
  definition.writeValue(writer, value, version);
  return scratch.finish(writer);
}

/**
 * Returns the record type at the start of a key, which selects the record's definition. Throws a DecodeError if the key has fewer than two
 * bytes.
 */
export function recordTypeOf(keyBytes: Uint8Array): number {
  return new Reader(keyBytes).readInt16();
}

export function decodeRecordKey<Key, Value>(definition: CoordinatorRecordDefinition<Key, Value>, bytes: Uint8Array): Key {
  const reader = new Reader(bytes);
  const type = reader.readInt16();
  if (type !== definition.type) throw new DecodeError(`record type ${type} is not ${definition.name}`);
  const key = definition.readKey(reader);
  reader.expectEnd();
  return key;
}

/** Decodes a record's value. Throws a DecodeError if its version is outside the range of the definition. */
export function decodeRecordValue<Key, Value>(definition: CoordinatorRecordDefinition<Key, Value>, bytes: Uint8Array): Value {
  const reader = new Reader(bytes);
  const version = reader.readInt16();
  if (version < definition.minValueVersion || version > definition.maxValueVersion) {
    throw new DecodeError(`${definition.name} has no value version ${version}`);
  }
  const value = definition.readValue(reader, version);
  reader.expectEnd();
  return value;
}
