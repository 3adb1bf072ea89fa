/**
 * The one format of export and import: a record is a line of JSON. `weir consume`, `weir produce` and the HTTP API all use this file.
 * docs/topics.md#the-format describes it for users.
 *
 * | Field | Written | Read |
 * |---|---|---|
 * | `topic`, `offset`, `deliveryCount` | where the record was | ignored |
 * | `partition`, `timestamp` | a number, or decimal text beyond 2^53 | optional; also an ISO time with a zone |
 * | `key`, `value` | null, or the bytes as UTF-8 | also other JSON, which is cut out of the line, so no number passes through a double |
 * | `keyBase64`, `valueBase64` | beside the text, if the bytes are not UTF-8 | the bytes; a text beside them must be unchanged |
 * | `headers` | a list of objects with these four fields | optional |
 * | `keySchema`, `valueSchema`, `keyDecoder`, `valueDecoder` | the part is decoded, so its bytes are not in the line | refused, unless a schema encodes the part |
 * | `exportFailed` | alone in the last line of an export that broke off | refused |
 *
 * The parser also reads the lines of `kcat -J`, and the HTTP API's `TopicRecord`.
 */
import { isUtf8 } from "node:buffer";
import { isObject, type JsonObject } from "../../base/text/json.ts";
import { findMember, trimJson } from "../../base/text/json-pieces.ts";
import { escapeControls, messageOf, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { findMistypedKey } from "../../config/sources/nearest-key.ts";
import type { RecordHeader } from "../../protocol/records.ts";
import { type RecordPart, splitSchemaId } from "../../schema/wire-format.ts";
import type { ConsumedRecord } from "../consumer.ts";
import type { Decoded } from "../registry/record-codec.ts";
import { fromKcatLine, isKcatLine, tryParseBinaryLine } from "./kcat-lines.ts";

/** A record's key or value, decoded to text. */
export interface ShownPart {
  readonly text: string;
  /** `text` is valid JSON on one line. */
  readonly isJson: boolean;
  /** How `text` was decoded: with the schema of this id and type, or with the named decoder that needs no schema, such as "int64". */
  readonly by: { readonly id: number | string; readonly type: string } | string;
}

export interface ShownRecord extends ConsumedRecord {
  readonly deliveryCount?: number;
  readonly shownKey?: ShownPart | undefined;
  readonly shownValue?: ShownPart | undefined;
  /** The decoded values of the record's headers, in the same order. An entry is undefined if that header was not decoded. */
  readonly shownHeaders?: readonly (ShownPart | undefined)[] | undefined;
}

/** A record to produce, as parsed from a line of input. An optional field is undefined if the line does not have it. */
export interface GivenRecord {
  readonly key?: Uint8Array | null | undefined;
  readonly value: Uint8Array | null;
  readonly headers?: readonly RecordHeader[] | undefined;
  readonly partition?: number | undefined;
  readonly timestamp?: bigint | undefined;
  /** Whether the line says at which offset the record was read. */
  readonly isExported?: boolean | undefined;
  /** The parts that the export has decoded by a schema, so that they are JSON instead of their bytes. */
  readonly decoded?: readonly RecordPart[] | undefined;
}

const NAMES = {
  key: { base64: "keyBase64", schema: "keySchema", decoder: "keyDecoder" },
  value: { base64: "valueBase64", schema: "valueSchema", decoder: "valueDecoder" },
} as const;
const PART_FIELDS = ["key", "keyBase64", "value", "valueBase64"];
const HEADER_FIELDS = new Set([...PART_FIELDS, "valueDecoder"]);
const FIELDS = new Set([
  ...["partition", "timestamp", "headers", "topic", "offset", "deliveryCount"],
  ...[...PART_FIELDS, "keySchema", "valueSchema", "keyDecoder", "valueDecoder"],
]);
const MARK = Buffer.from("\uFEFF");
/**
 * Matches characters that JSON allows in a string, but that this format escapes anyway. Some are control characters for terminals. Editors
 * drop others, or treat them as line breaks.
 */
const FRAGILE = /[\u007f-\u009f\u2028\u2029\ufeff]/g;
const MAX_PARTITION = 2 ** 31 - 1;
/**
 * Matches an ISO 8601 date or time. It also accepts a trailing zone name in brackets, such as [Europe/Paris], which Java's ZonedDateTime
 * prints.
 */
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:(Z|UTC|[+-]\d\d(?::?\d\d)?)(?:\[[\w/+-]+\])?)?)?$/i;

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Escapes the FRAGILE characters, which does not change the JSON value. */
export const escapeFragile = (json: string): string =>
  json.replace(FRAGILE, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`);

export function toShownPart(decoded: Decoded | undefined): ShownPart | undefined {
  if (decoded?.kind !== "decoded") return undefined;
  const { json, id, type } = decoded;
  return { text: json, isJson: true, by: id === undefined ? "internal" : { id, type } };
}

const writeInteger = (value: bigint): string => (Number.isSafeInteger(Number(value)) ? `${value}` : `"${value}"`);

function writeText(bytes: Uint8Array | null, shown: ShownPart | undefined): string {
  if (shown !== undefined) return shown.isJson ? shown.text : JSON.stringify(shown.text);
  return bytes === null ? "null" : JSON.stringify(asBuffer(bytes).toString());
}

/** Writes the extra field of a key or value: its schema, its decoder, or its bytes as base64. */
function writeNote(name: RecordPart, bytes: Uint8Array | null | undefined, shown?: ShownPart): string {
  if (shown !== undefined) return `,"${name}${typeof shown.by === "string" ? "Decoder" : "Schema"}":${JSON.stringify(shown.by)}`;
  return bytes === null || bytes === undefined || isUtf8(bytes) ? "" : `,"${name}Base64":"${asBuffer(bytes).toString("base64")}"`;
}

export function writeHeaders({ headers, shownHeaders }: ShownRecord): string {
  const items = headers.map(({ key, keyBytes, value }, at) => {
    const shown = shownHeaders?.[at];
    return `{"key":${JSON.stringify(key)},"value":${writeText(value, shown)}${writeNote("key", keyBytes)}${writeNote("value", value, shown)}}`;
  });
  return `[${items.join(",")}]`;
}

/** Formats a record as one line of JSON in the export format, including the line feed. */
export function writeRecordLine(topic: string, record: ShownRecord): string {
  const { partition, offset, timestamp, key, value, shownKey, shownValue, deliveryCount } = record;
  const place = `"topic":${JSON.stringify(topic)},"partition":${partition},"offset":${writeInteger(offset)},"timestamp":${writeInteger(timestamp)}`;
  const texts = `"key":${writeText(key, shownKey)},"value":${writeText(value, shownValue)}`;
  const notes = writeNote("key", key, shownKey) + writeNote("value", value, shownValue);
  const delivery = deliveryCount === undefined ? "" : `,"deliveryCount":${deliveryCount}`;
  return escapeFragile(`{${place},${texts}${notes},"headers":${writeHeaders(record)}${delivery}}\n`);
}

export const writeFailureLine = (reason: string): string => `${JSON.stringify({ exportFailed: reason })}\n`;

/** Whether a line begins as those of `writeRecordLine` or of `kcat -J` do. */
export function looksExported(line: Uint8Array): boolean {
  return /^\{"topic":"[^"]+","partition":\d+,"offset":"?\d+"?,"(?:timestamp|tstype)":/.test(asBuffer(line).toString("latin1", 0, 400));
}

export function describeMissingPartition(topic: string, count: number, partition: number): string {
  return `topic ${topic} has ${count === 1 ? "only the partition 0" : `the partitions 0 to ${count - 1}`}, not ${partition}`;
}

const invalid = (message: string): Trouble => nonRetryable("invalid-record", escapeControls(message));

/**
 * Removes the whitespace around a line of JSON, and byte order marks at its start. Any line can have one if files were concatenated. If the
 * result is empty, the line has no record.
 */
export function trimLine(line: Uint8Array): Buffer {
  let start = 0;
  while (line[start] === MARK[0] && line[start + 1] === MARK[1] && line[start + 2] === MARK[2]) start += MARK.length;
  return trimJson(asBuffer(start === 0 ? line : line.subarray(start)));
}

/**
 * Parses one line of the JSON export format, which `trimLine` must have trimmed. `encoded` says whether the key or the value will be
 * encoded with a schema. If such a key or value is a JSON string, it keeps its quotes. The parts in `byDefault` are encoded only if they
 * have no schema id, and a string of theirs may also hold the text of a JSON object. Throws the Trouble "invalid-record", whose message is
 * meant to follow the line number.
 */
export function parseRecordLine(json: Buffer, encoded: readonly RecordPart[] = [], byDefault: readonly RecordPart[] = []): GivenRecord {
  const isBinary = !isUtf8(json);
  const parsed = isBinary ? tryParseBinaryLine(json) : parseObject(json);
  if (parsed === undefined) throw invalid("it is not UTF-8");
  if (parsed.exportFailed !== undefined)
    throw invalid(`the file is incomplete, because its export broke off: ${JSON.stringify(parsed.exportFailed).slice(0, 300)}`);
  const fields = isKcatLine(parsed) ? fromKcatLine(parsed, isBinary) : parsed.headerCount === undefined ? parsed : fromTopicRecord(parsed);
  if (typeof fields === "string") throw invalid(fields);
  checkNames(fields, FIELDS, "");
  const headers = readHeaders(fields.headers);
  const isExported = parsed.offset !== undefined;
  const needsEncoding = (name: RecordPart, text: unknown): boolean =>
    typeof text !== "string" ||
    fields[NAMES[name].schema] !== undefined ||
    (!isExported && !/^[[{]/.test(text) && splitSchemaId(name, Buffer.from(text), headers ?? []) === undefined);
  const readPart = (name: RecordPart): Uint8Array | null | undefined => {
    const isEncoded = encoded.includes(name) || (byDefault.includes(name) && needsEncoding(name, fields[name]));
    if (fields[NAMES[name].decoder] !== undefined || (fields[NAMES[name].schema] !== undefined && !isEncoded)) throw decodedOnly(name);
    const plain = fields[name];
    const isJson = plain !== undefined && plain !== null && (typeof plain !== "string" || isEncoded);
    return isJson && fields === parsed && fields[NAMES[name].base64] === undefined ? findMember(json, name) : readBytes(fields, name, "");
  };
  const [key, value] = [readPart("key"), readPart("value")];
  // A missing value is an error and not a tombstone, so that an oversight cannot delete a key of a compacted topic.
  if (value === undefined) throw invalid('it has no value; a tombstone has "value": null');
  return {
    key,
    value,
    headers,
    partition: readPartition(fields.partition),
    timestamp: readTimestamp(fields.timestamp),
    ...(isExported && { isExported, decoded: byDefault.filter((name) => fields[NAMES[name].schema] !== undefined) }),
  };
}

const decodedOnly = (what: string): Trouble =>
  invalid(`the ${what} was decoded, so the line lacks its bytes; export the records again without decoding`);

function parseObject(json: Buffer): JsonObject {
  const text = json.toString();
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    if (/^"?partition"?[,;\t]/.test(text)) throw invalid("it begins a CSV file, and only lines of JSON can be imported");
    if (/^\[?\s*\{?$/.test(text)) throw invalid("it is only the start of JSON; each record must be on one line, as from `jq -c`");
    if (/\}\r\s*\{/.test(text)) throw invalid("its records end with a carriage return alone; save the file with line feeds");
    if (text.startsWith("{") && !text.endsWith("}")) throw invalid("it ends within a record, so the file may be incomplete");
    throw invalid(`it is not JSON: ${messageOf(error).slice(0, 200)}`);
  }
  if (isObject(parsed)) return parsed;
  throw invalid('it is not a record such as {"key": "k", "value": "v"}');
}

/**
 * Throws if a JSON object has a field that is not in `known`. Fields whose names begin with `_` are ignored, as everywhere in the HTTP API.
 */
function checkNames(fields: JsonObject, known: ReadonlySet<string>, path: string): void {
  for (const given in fields) {
    if (known.has(given) || given.startsWith("_")) continue;
    const name = given.slice(0, 100).toWellFormed();
    const meant = findMistypedKey(name, known);
    const hint = meant === undefined ? "a record has key, value, headers, partition and timestamp" : `did you mean ${meant}?`;
    throw invalid(`unknown field ${JSON.stringify(path + name)}; ${hint}`);
  }
}

function readBytes(fields: JsonObject, name: RecordPart, path: string): Uint8Array | null | undefined {
  const text = fields[name];
  const base64 = fields[NAMES[name].base64];
  if (base64 === undefined) {
    if (text === undefined || text === null) return text;
    if (typeof text !== "string") throw invalid(`${path}${name} must be text`);
    if (!text.isWellFormed()) throw invalid(`${path}${name} has half of a surrogate pair`);
    return Buffer.from(text);
  }
  if (typeof base64 !== "string" || base64.length % 4 !== 0 || /[^A-Za-z0-9+/=]|=[^=]|===/.test(base64))
    throw invalid(`${path}${name}Base64 is not base64`);
  const bytes = Buffer.from(base64, "base64");
  // If a line has both text and base64, they must agree. Otherwise an edit of the text would be silently lost.
  if (text !== undefined && text !== bytes.toString()) throw invalid(`${path}${name} and ${name}Base64 differ; remove one of them`);
  return bytes;
}

function readHeaders(headers: unknown): readonly RecordHeader[] | undefined {
  if (headers === undefined) return undefined;
  if (!Array.isArray(headers) || !headers.every(isObject)) throw invalid('headers must be a list such as [{"key": "k", "value": "v"}]');
  return headers.map((header, at): RecordHeader => {
    const path = `headers.${at}.`;
    checkNames(header, HEADER_FIELDS, path);
    if (header.valueDecoder !== undefined) throw decodedOnly("value of a header");
    const value = readBytes(header, "value", path) ?? null;
    if (typeof header.key === "string" && header.keyBase64 === undefined && header.key.isWellFormed()) return { key: header.key, value };
    const name = readBytes(header, "key", path);
    if (name === undefined || name === null) throw invalid(`${path}key is missing`);
    const key = asBuffer(name).toString();
    return isUtf8(name) ? { key, value } : { key, keyBytes: name, value };
  });
}

function readPartition(partition: unknown): number | undefined {
  if (partition === undefined) return undefined;
  if (typeof partition === "number" && Number.isInteger(partition) && partition >= 0 && partition <= MAX_PARTITION) return partition;
  throw invalid("partition must be a whole number from 0");
}

/** Parses a timestamp in milliseconds, or an ISO time. -1 is allowed, because it is Kafka's "no timestamp". */
function readTimestamp(timestamp: unknown): bigint | undefined {
  if (timestamp === undefined) return undefined;
  const isInteger = Number.isSafeInteger(timestamp) || (typeof timestamp === "string" && /^-?\d{1,19}$/.test(timestamp));
  const value = isInteger ? BigInt(timestamp as number | string) : undefined;
  if (value !== undefined && BigInt.asIntN(64, value) === value) return value;
  const time = typeof timestamp === "string" ? ISO_TIME.exec(timestamp) : null;
  if (time !== null) return readIsoTime(time);
  throw invalid("timestamp must be whole milliseconds since 1970, or a time such as 2026-05-01T12:00:00Z");
}

/**
 * Converts a match of `ISO_TIME` to milliseconds since 1970, and drops any finer digits. A time without a zone is rejected instead of taken
 * as local, because the CLI and a broker can be in different zones.
 */
function readIsoTime([text, date, clock, seconds = "00", fraction = "", zone]: RegExpExecArray): bigint {
  const shown = `timestamp ${text.slice(0, 100)}`;
  if (zone === undefined)
    throw invalid(`${shown} has no time zone; write it as ${date}T${clock ?? "00:00"}:${seconds}Z for UTC, or with an offset`);
  const local = `${date}T${clock}:${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  const [, hours = "+00", minutes = "00"] = /^([+-]\d\d):?(\d\d)?$/.exec(zone) ?? [];
  const timeMs = Date.parse(`${local}${hours}:${minutes}`);
  // The date is formatted again and compared with the input, because `Date.parse` would accept February 30 as a day of March.
  if (Number.isNaN(timeMs) || !new Date(`${local}Z`).toISOString().startsWith(local)) throw invalid(`${shown} is not a valid time`);
  if (timeMs < 0) throw invalid(`${shown} is before 1970, where the times of records begin`);
  return BigInt(timeMs);
}

function fromTopicRecord({ partition, timestamp, key, value, headers, headerCount }: JsonObject): JsonObject {
  const cut = (): Trouble => invalid("it holds only a part of its record; export the records again");
  const toFields = (name: RecordPart, bytes: unknown): JsonObject => {
    if (!isObject(bytes)) return { [name]: bytes };
    if (bytes.isCut !== false) throw cut();
    return { [bytes.encoding === "text" ? name : `${name}Base64`]: bytes.data };
  };
  if (!Array.isArray(headers) || !headers.every(isObject) || headers.length !== headerCount) throw cut();
  const list = headers.map((header) => ({ key: header.key, ...toFields("value", header.value) }));
  return { partition, timestamp, ...toFields("key", key), ...toFields("value", value), headers: list };
}
