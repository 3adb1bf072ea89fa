/** Converts the state of consumer, share and streams groups to Kafka's records, and back. An undefined value is a tombstone. */
import type { CoordinatorRecordDefinition } from "../../protocol/api-definition.ts";
import { decodeRecordKey, decodeRecordValue, encodeRecordKey, encodeRecordValue } from "../../protocol/coordinator-record.ts";
import type { GroupRecord } from "../group-types.ts";

const VALUE_VERSION = 0;

export function encode<Key, Stored, Value>(
  definition: CoordinatorRecordDefinition<Key, Stored>,
  key: Key,
  value: Value | undefined,
  convert: (value: Value) => Stored,
): GroupRecord {
  return {
    key: encodeRecordKey(definition, key),
    value: value === undefined ? null : encodeRecordValue(definition, convert(value), VALUE_VERSION),
  };
}

export function toTargetEpoch({ epoch, timestampMs }: { readonly epoch: number; readonly timestampMs: number }) {
  return { assignmentEpoch: epoch, assignmentTimestamp: BigInt(timestampMs) };
}

export function fromTargetEpoch({ assignmentEpoch, assignmentTimestamp }: ReturnType<typeof toTargetEpoch>) {
  return { epoch: assignmentEpoch, timestampMs: Number(assignmentTimestamp) };
}

/**
 * Returns a function that decodes one record of __consumer_offsets with a given record definition. That function returns the key's fields
 * and the converted value, which is undefined for a tombstone. It may throw DecodeError.
 */
export function makeDecoder(key: Uint8Array, bytes: Uint8Array | null) {
  return <Key, Stored, Value>(definition: CoordinatorRecordDefinition<Key, Stored>, convert: (stored: Stored) => Value) => ({
    ...decodeRecordKey(definition, key),
    value: bytes === null ? undefined : convert(decodeRecordValue(definition, bytes)),
  });
}
