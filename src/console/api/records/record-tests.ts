/** Cheap tests before a record search applies its filter: whether the key can match, and whether a schema must decode the record. */
import { isOneOf } from "../../../client/records/key-filter.ts";
import type { RecordFilter } from "../../../client/records/record-filter.ts";
import type { RecordBody } from "../../../protocol/records.ts";
import { readSchemaId, SCHEMA_ID_HEADERS, splitSchemaId } from "../../../schema/wire-format.ts";
import type { IndexedBatch } from "./indexed-batch.ts";

type KeyTest = (bytes: Uint8Array, start: number, end: number) => boolean;

/**
 * Makes the test for `findKey` of this batch. Returns undefined if the bytes of a key cannot decide. With `decodes`, a key with a schema
 * may be the wanted one.
 */
export function tryMakeKeyTest({ keyForms }: RecordFilter, batch: IndexedBatch, decodes: boolean): KeyTest | undefined {
  if (keyForms === undefined || (decodes && batch.contains(SCHEMA_ID_HEADERS.key))) return undefined;
  return (bytes, start, end) => isOneOf(keyForms, bytes, start, end) || (decodes && Boolean(readSchemaId(bytes, start, end)));
}

/** No schema has the id 0, and a small 64-bit number begins like that. */
export function needsDecoder(filter: RecordFilter, body: RecordBody): boolean {
  for (const part of filter.parts) {
    const bytes = body[part];
    if (bytes === null || (bytes[0]! > 1 && body.headers.length === 0)) continue;
    const split = splitSchemaId(part, bytes, body.headers);
    if (typeof split === "object" && split.id !== 0) return true;
  }
  return false;
}
