/** The produce routes of the REST Proxy's API v2 and v1. If one record cannot be encoded, none is stored. */
import { TimeSlices } from "../../base/time-slices.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { printExactJson } from "../../schema/exact-json.ts";
import type { RecordPart } from "../../schema/wire-format.ts";
import { waitBeforeStep } from "../access/long-steps.ts";
import { getMaxJsonBytes, tooMuchJson } from "../api/records/json-size.ts";
import { Fields, parseJson, splitBody } from "./json-fields.ts";
import { printKey } from "./key-json.ts";
import { chargeRecords, findPartitionError, MAX_BODY_RECORDS, openTopic, type ProxyCall, writeRecords } from "./proxy-call.ts";
import { ProxyCodes, ProxyError, toProxyError } from "./proxy-errors.ts";
import { type NamedSchema, ProxySchemas, SCHEMA_FORMATS } from "./proxy-schemas.ts";
import type { NamedTopic } from "./topic-names.ts";

const SCHEMA_FIELDS = RECORD_PARTS.flatMap((part) => [`${part}_schema`, `${part}_schema_id`]);
const CONTENT_TYPE = /^application\/(?:json|octet-stream|vnd\.kafka(?:\.(binary|json|avro|protobuf|jsonschema))?(?:\.v[12])?\+json)$/;

/** A parsed record that is not written yet. A key or value of type string is JSON that a schema will encode. */
type Draft = Record<RecordPart, Uint8Array | string | null> & { readonly name: string; readonly partition: number | undefined };

export interface RequestV2 extends NamedTopic {
  readonly partition: number | undefined;
  readonly contentType: string;
  readonly body: Buffer;
}

export async function produceV2(call: ProxyCall, request: RequestV2): Promise<Response> {
  const format = readFormat(request.contentType);
  const { clock } = call.services;
  const { body, items } = await splitBody(clock, request.body, "records", SCHEMA_FIELDS, MAX_BODY_RECORDS);
  chargeRecords(call, items.length);
  const drafts: Draft[] = [];
  const maxJsonBytes = getMaxJsonBytes(call, request.storedName, format in SCHEMA_FORMATS);
  // The errors of oversized records, by their index in the request. Such a record fails alone, and the other records are still written.
  const tooLarge = new Map<number, ProxyError>();
  const slices = new TimeSlices(clock, "an import");
  for (const [at, item] of items.entries()) {
    if (slices.isOver) await slices.next();
    const name = `record ${at + 1}`;
    if (item.length > maxJsonBytes) {
      tooLarge.set(at, toProxyError(tooMuchJson(name, item), call.services));
      continue;
    }
    await waitBeforeStep(clock, item.length);
    drafts.push(readRecord(item, name, format, request.partition));
  }
  const named = RECORD_PARTS.flatMap((part) => readSchema(body, part, format, drafts) ?? []);
  const topic = await openTopic(call, request.storedName);
  const missing = drafts
    .values()
    .map(({ partition }) => findPartitionError(topic, partition))
    .find(Boolean);
  if (missing !== undefined) throw missing;
  const ids = { key_schema_id: null as number | null, value_schema_id: null as number | null };
  for (const schema of named) ids[`${schema.part}_schema_id`] = await encodePart(new ProxySchemas(call, request), schema, drafts);

  const records = drafts.map(({ key, value, partition }) => ({
    key: key as Uint8Array | null,
    value: value as Uint8Array | null,
    partition,
  }));
  const written = (await writeRecords(call, topic, records)).values();
  const results = items.map((_, at) => tooLarge.get(at) ?? written.next().value!);
  const offsets = results.map((result) =>
    result instanceof ProxyError
      ? { partition: null, offset: null, error_code: toRecordCode(result), error: result.message }
      : { partition: result.partition, offset: result.offset, error_code: null, error: null },
  );
  if (!results.every((result) => result instanceof ProxyError)) return Response.json({ offsets, ...ids });
  // If all records have failed, the response gets the first error's HTTP status, because many clients look only at that.
  const first = results[0]!;
  return Response.json({ ...first.toJSON(), offsets, ...ids }, { status: first.status, headers: first.headers });
}

/** Returns the `error_code` of one failed record. */
function toRecordCode({ isDenial, isRetriable, errorCode }: ProxyError): number {
  return isDenial ? errorCode : isRetriable ? ProxyCodes.RETRIABLE : ProxyCodes.NOT_RETRIABLE;
}

function readFormat(contentType: string): string {
  const match = CONTENT_TYPE.exec(contentType);
  if (match !== null) return match[1]?.toUpperCase() ?? "BINARY";
  const message = "the Content-Type must be application/vnd.kafka.FORMAT.v2+json, with binary, json, avro, protobuf or jsonschema";
  throw new ProxyError(ProxyCodes.UNSUPPORTED_TYPE, message);
}

function readRecord(json: Buffer, name: string, format: string, ofPath: number | undefined): Draft {
  const fields = new Fields(parseJson(json, name), name, [...RECORD_PARTS, "partition"]);
  const partition = fields.getInt("partition") ?? ofPath;
  if (partition !== (ofPath ?? partition)) throw fields.reject("partition", "differs from the partition in the path");
  const readPart = (part: RecordPart): Draft[RecordPart] => {
    const data = fields.get(part);
    if (format === "BINARY" || data === undefined) return fields.getBase64(part);
    return format === "JSON" ? Buffer.from(part === "key" ? printKey(data) : printExactJson(data)) : printExactJson(data);
  };
  return { name, partition, key: readPart("key"), value: readPart("value") };
}

function readSchema(body: Fields, part: RecordPart, format: string, drafts: readonly Draft[]): NamedSchema | undefined {
  // A schema id of 0 and an empty schema text count as absent, because clients in statically typed languages send those for unset fields.
  const [type, id, text] = [SCHEMA_FORMATS[format], body.getSchemaId(`${part}_schema_id`), body.getText(`${part}_schema`) || undefined];
  if ((id ?? text) !== undefined) {
    if (type !== undefined) return { part, type, id, text };
    throw body.reject(`the schema of the ${part}`, "needs a Content-Type with avro, protobuf or jsonschema");
  }
  if (type === undefined || drafts.every((draft) => draft[part] === null)) return undefined;
  const code = part === "key" ? ProxyCodes.KEY_SCHEMA_MISSING : ProxyCodes.VALUE_SCHEMA_MISSING;
  throw new ProxyError(code, `the records have ${part}s, so the format ${format.toLowerCase()} needs ${part}_schema or ${part}_schema_id`);
}

/** Encodes the JSON keys or values of the drafts in place, and returns the schema's id. */
async function encodePart(schemas: ProxySchemas, named: NamedSchema, drafts: readonly Draft[]): Promise<number> {
  const { part } = named;
  const found = await schemas.find(named);
  const filled = drafts.filter((draft) => draft[part] !== null);
  const inputs = filled.map((draft) => ({ text: draft[part] as string, name: `the ${part} of ${draft.name}` }));
  for (const [at, result] of (await schemas.encode(found, inputs)).entries()) {
    if (result instanceof ProxyError) throw result;
    filled[at]![part] = result;
  }
  return found.id;
}
