/**
 * Cheap checks that a record search makes before it applies its filter: whether the record's key can match at all, and whether the record
 * must first be decoded with a schema.
 */
import { isOneOf } from "../../../client/records/key-filter.ts";
import type { RecordFilter } from "../../../client/records/record-filter.ts";
import type { RecordBody } from "../../../protocol/records.ts";
import { readSchemaId, SCHEMA_ID_HEADERS, splitSchemaId } from "../../../schema/wire-format.ts";
import type { IndexedBatch } from "./indexed-batch.ts";

type KeyTest = (bytes: Uint8Array, start: number, end: number) => boolean;

/**
 * Returns a test for `IndexedBatch.findKey` that rules out records by the raw bytes of their keys. Returns undefined if raw keys are not
 * enough to rule out records for this search. If the search decodes records by their schemas (`decodes`), every key with a schema id passes
 * the test, because it may match once it is decoded.
 */
export function tryMakeKeyTest({ keyForms }: RecordFilter, batch: IndexedBatch, decodes: boolean): KeyTest | undefined {
  if (keyForms === undefined || (decodes && batch.contains(SCHEMA_ID_HEADERS.key))) return undefined;
  return (bytes, start, end) => isOneOf(keyForms, bytes, start, end) || (decodes && Boolean(readSchemaId(bytes, start, end)));
}

/**
 * Returns whether a key or value that the filter examines has a schema id. Id 0 does not count. No schema has it, and a small 64-bit number
 * begins with the same zero bytes.
 */
export function needsDecoder(filter: RecordFilter, body: RecordBody): boolean {
  for (const part of filter.parts) {
    const bytes = body[part];
    if (bytes === null || (bytes[0]! > 1 && body.headers.length === 0)) continue;
    const split = splitSchemaId(part, bytes, body.headers);
    if (typeof split === "object" && split.id !== 0) return true;
  }
  return false;
}
