/**
 * Encodes the keys or values of an HTTP produce request with the schema of a subject. They arrive as JSON text. If one does not fit its
 * schema, no record is written.
 */

import { isUtf8 } from "node:buffer";
import type { GivenRecord } from "../../../client/records/record-lines.ts";
import { RecordCodec } from "../../../client/registry/record-codec.ts";
import { RegistryClient } from "../../../client/registry/registry-client.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { ApiProblem } from "../problems.ts";
import { askAsUser } from "../schemas/user-registry.ts";
import type { UserScope } from "../scope.ts";
import { RECORDS_AT_ONCE } from "./decode-records.ts";
import type { ProduceQuery } from "./produce-schemas.ts";

/**
 * The most bytes by which schema encoding may enlarge the keys, or the values, of one request, compared with their JSON text. A schema's
 * default values can make a record far larger than its text.
 */
const MAX_GROWTH_BYTES = 16 * 1024 ** 2;

export function openCodec(scope: UserScope): RecordCodec {
  const { services } = scope;
  return new RecordCodec(new RegistryClient(askAsUser(scope)), () => services.getSchemaDecoder(), services.clock);
}

/**
 * Encodes the keys and values of the records with the schemas that the query names. `sharedKey` is the key for the records that have no key
 * of their own.
 */
export async function encodeRecords(
  scope: UserScope,
  query: ProduceQuery,
  records: readonly GivenRecord[],
  sharedKey: GivenRecord["key"],
): Promise<readonly GivenRecord[]> {
  const encode = (part: RecordPart, pick: (record: GivenRecord) => GivenRecord["key"]) => encodePart(scope, query, part, records.map(pick));
  const keys = await encode("key", ({ key }) => (key === undefined ? sharedKey : key));
  const values = await encode("value", ({ value }) => value);
  if (keys === undefined && values === undefined) return records;
  return records.map((record, index) => ({ ...record, key: keys?.[index] ?? record.key, value: values?.[index] ?? record.value }));
}

/**
 * Encodes either all keys or all values (`part`) of a produce request. Returns undefined if the query names no schema registry subject for
 * them. A null key or value is not encoded, and stays null.
 */
async function encodePart(scope: UserScope, query: ProduceQuery, part: RecordPart, given: readonly GivenRecord["key"][]) {
  const [subject, version, messageName] = [query[`${part}Subject`], query[`${part}Version`], query[`${part}Message`]];
  const id = query[`${part}SchemaId`];
  if (subject === undefined) {
    if ((version ?? id ?? messageName) === undefined) return undefined;
    const message = `${part}Version, ${part}SchemaId and ${part}Message need ${part}Subject`;
    throw new ApiProblem(400, "invalid-subject", message, { field: `${part}Subject` });
  }
  if (id !== undefined && version !== undefined)
    throw new ApiProblem(400, "invalid-subject", `${part}Version and ${part}SchemaId exclude each other`, { field: `${part}SchemaId` });
  const choice = id === undefined ? { subject, version: version ?? ("latest" as const) } : { subject, id };
  const encoder = await openCodec(scope).openEncoder(choice, messageName);
  if (messageName !== undefined && encoder.type !== "PROTOBUF") {
    const message = `${part}Message is for Protobuf, and schema ${encoder.id} has the type ${encoder.type}`;
    throw new ApiProblem(400, "invalid-subject", message, { field: `${part}Message` });
  }
  const refuse = (bytes: Uint8Array, reason: string): ApiProblem =>
    new ApiProblem(400, "invalid-record", `the ${part} of record ${given.indexOf(bytes) + 1} ${reason}`, { field: part });
  const toText = (bytes: Uint8Array): string => {
    if (!isUtf8(bytes)) throw refuse(bytes, "is not JSON in UTF-8");
    return new TextDecoder().decode(bytes);
  };
  const distinct = [...new Set(given)].filter((bytes) => bytes !== null && bytes !== undefined);
  const encoded = new Map<GivenRecord["key"], Uint8Array>();
  let growthBytes = 0;
  for (let start = 0; start < distinct.length; start += RECORDS_AT_ONCE) {
    const some = distinct.slice(start, start + RECORDS_AT_ONCE);
    for (const [at, result] of (await encoder.encode(some.map(toText))).entries()) {
      const bytes = some[at]!;
      if ("problem" in result) throw refuse(bytes, `does not fit schema ${encoder.id}: ${result.problem}`);
      growthBytes += result.value.length - bytes.length;
      if (growthBytes > MAX_GROWTH_BYTES)
        throw new ApiProblem(413, "records-too-large", "the encoded records are too large for one request");
      encoded.set(bytes, result.value);
    }
  }
  return given.map((bytes) => encoded.get(bytes));
}
