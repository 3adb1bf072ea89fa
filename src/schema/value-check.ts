/**
 * Definitions that Avro, Protobuf and JSON Schema share for validating produced record values. The topic setting `weir.schema.check` turns
 * that validation on.
 */
import { isUtf8 } from "node:buffer";

/**
 * Validates the payload from `start` to `end` against a schema, and throws a SchemaError if it does not match. The error message is logged.
 * So it may name a field, but must never contain data from the record, not even the key of a map.
 */
export type ValueCheck = (bytes: Buffer, start: number, end: number) => void;

/** The maximum length that is scanned for ASCII in a loop. For longer strings, `subarray` and the native `isUtf8` are faster. */
const MAX_LOOPED_BYTES = 128;

export function isUtf8Between(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  if (end - start <= MAX_LOOPED_BYTES) while (at < end && bytes[at]! < 0x80) at++;
  return at === end || isUtf8(bytes.subarray(at, end));
}
