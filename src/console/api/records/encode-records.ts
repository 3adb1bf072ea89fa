/**
 * Encodes the keys or values of an HTTP produce request with the schema of a named subject, or with the topic's. They arrive as JSON
 * text. If one does not fit its schema, no record is written.
 */

import { isUtf8 } from "node:buffer";
import { TopicSchemas, type WrittenTopic } from "../../../client/records/topic-schemas.ts";
import { RecordCodec, type RecordEncoder } from "../../../client/registry/record-codec.ts";
import { RegistryClient } from "../../../client/registry/registry-client.ts";
import { RECORD_PARTS } from "../../../config/topics/record-parts.ts";
import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { ApiProblem } from "../problems.ts";
import { askAsUser } from "../schemas/user-registry.ts";
import type { UserScope } from "../scope.ts";
import { RECORDS_AT_ONCE } from "./decode-records.ts";
import type { NamedRecord } from "./parse-records.ts";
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

export interface PartEncoder {
  readonly part: RecordPart;
  readonly encoder: RecordEncoder;
  /** Whether the request names no subject for the part. `schemas` then says which bytes stay unchanged. */
  readonly isDefault: boolean;
  readonly schemas: TopicSchemas;
}

/** Opens the encoders for the `parts` that a request can have. `schemas` is undefined if raw bytes are meant. */
export async function openEncoders(scope: UserScope, query: ProduceQuery, topic: WrittenTopic, parts: readonly RecordPart[]) {
  let codec: RecordCodec | undefined;
  const getCodec = () => (codec ??= openCodec(scope));
  const { clock, metadata } = scope.services;
  // Without its topic, the registry would wait for the next poll of the metadata log before it says that it has no subjects. It
  // stores no schema until all brokers know that topic (`registry/cluster/registry-shard.ts`).
  const registry = metadata.image.getTopic(SCHEMAS_TOPIC) && new RegistryClient(askAsUser(scope));
  const schemas = new TopicSchemas(topic, { registry, getCodec, clock });
  const open = async (part: RecordPart): Promise<RecordEncoder | undefined> => {
    const [subject, version, messageName] = [query[`${part}Subject`], query[`${part}Version`], query[`${part}Message`]];
    const id = query[`${part}SchemaId`];
    const invalid = (message: string, field: string) => new ApiProblem(400, "invalid-subject", message, { field: part + field });
    if (subject === undefined) {
      if ((version ?? id ?? messageName) !== undefined)
        throw invalid(`${part}Version, ${part}SchemaId and ${part}Message need ${part}Subject`, "Subject");
      return query.schema === "true" && parts.includes(part) ? schemas.open(part) : undefined;
    }
    if (id !== undefined && version !== undefined) throw invalid(`${part}Version and ${part}SchemaId exclude each other`, "SchemaId");
    const named = id !== undefined ? { subject, id } : version !== undefined ? { subject, version } : undefined;
    const encoder = await getCodec().openEncoder(named ?? (await schemas.chooseVersion(part, subject)), messageName);
    if (messageName === undefined || encoder.type === "PROTOBUF") return encoder;
    throw invalid(`${part}Message is for Protobuf, and schema ${encoder.id} has the type ${encoder.type}`, "Message");
  };
  const encoders: PartEncoder[] = [];
  for (const part of RECORD_PARTS) {
    const encoder = await open(part);
    if (encoder !== undefined) encoders.push({ part, encoder, schemas, isDefault: query[`${part}Subject`] === undefined });
  }
  return { encoders, schemas: query.schema === "true" ? schemas : undefined };
}

/** Encodes either all keys or all values of a produce request. Null stays null. */
export async function encodePart<Given extends NamedRecord>(records: readonly Given[], { part, encoder, isDefault, schemas }: PartEncoder) {
  const given = records.map((record) => (isDefault && schemas.keeps(record, part) ? undefined : record[part]));
  const remedy = isDefault ? `send the ${part} as JSON of the topic's schema, or add schema=false to write raw bytes` : undefined;
  const refuse = (bytes: Uint8Array, reason: string): ApiProblem => {
    const name = records[given.indexOf(bytes)]!.name ?? "record 1";
    return new ApiProblem(400, isDefault ? "schema-mismatch" : "invalid-record", `the ${part} of ${name} ${reason}`, {
      field: part,
      remedy,
    });
  };
  const toText = (bytes: Uint8Array): string => {
    if (!isUtf8(bytes)) throw refuse(bytes, "is not JSON in UTF-8");
    return new TextDecoder().decode(bytes);
  };
  const distinct = [...new Set(given)].filter((bytes) => bytes !== null && bytes !== undefined);
  const encoded = new Map<NamedRecord["key"], Uint8Array>();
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
  return records.map((record, index): Given => ({ ...record, [part]: encoded.get(given[index]) ?? record[part] }));
}
