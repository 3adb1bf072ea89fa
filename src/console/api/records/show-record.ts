/** Converts a Kafka record into the JSON of the HTTP API. */
import { isUtf8 } from "node:buffer";
import type { ConsumedRecord } from "../../../client/consumer.ts";
import type { Decoded } from "../../../client/registry/record-codec.ts";
import { type RecordPart, readMessagePath, splitSchemaId } from "../../../schema/wire-format.ts";
import type { DecodedParts } from "./decode-records.ts";
import type { Bytes, DecodedPart, TopicRecord } from "./record-schemas.ts";

const CUT_BYTES = 64 * 1024;
const CUT_HEADERS = 200;
const CUT_HEADER_NAME = 1024;

export function showRecord(record: ConsumedRecord, isCut: boolean, decoded?: DecodedParts): TopicRecord {
  const maxBytes = isCut ? CUT_BYTES : Number.POSITIVE_INFINITY;
  const headers: TopicRecord["headers"] = [];
  let roomBytes = maxBytes;
  for (const { key, keyBytes, value } of record.headers) {
    if (isCut && (roomBytes <= 0 || headers.length === CUT_HEADERS)) break;
    const name = isCut && key.length > CUT_HEADER_NAME ? `${key.slice(0, CUT_HEADER_NAME).toWellFormed()}…` : key;
    headers.push({ key: name, ...(keyBytes && !isCut && { keyBase64: keyBytes.toBase64() }), value: showBytes(value, roomBytes) });
    roomBytes -= name.length + (value?.length ?? 0);
  }
  return {
    partition: record.partition,
    offset: `${record.offset}`,
    timestamp: `${record.timestamp}`,
    key: showBytes(record.key, maxBytes),
    value: showBytes(record.value, maxBytes),
    ...(decoded && {
      decodedKey: showDecoded(record, "key", decoded.key, maxBytes),
      decodedValue: showDecoded(record, "value", decoded.value, maxBytes),
    }),
    headers,
    headerCount: record.headers.length,
  };
}

function showDecoded(record: ConsumedRecord, part: RecordPart, decoded: Decoded, maxBytes: number): DecodedPart | undefined {
  if (decoded.kind === "plain") return undefined;
  // Schema id 0 is not reported as a problem. It is encoded as five zero bytes, and a plain 64-bit number with a small value begins the
  // same way.
  if (decoded.kind === "problem" && decoded.id === 0) return undefined;
  const { chosen } = decoded;
  const named = chosen && { subject: chosen.subject, version: chosen.version, message: chosen.message };
  if (decoded.kind === "problem") {
    // The decoder's message begins with a prefix such as "schema 7: ". That prefix is removed if the schema registry's message after it
    // already names the schema.
    const problem = decoded.problem.replace(/^schema \S+: (?=Schema )/, "");
    return { id: decoded.id, ...named, problem, isSchemaUnknown: decoded.isSchemaUnknown };
  }
  const { data, isCut } = showBytes(Buffer.from(decoded.json.slice(0, maxBytes + 1)), maxBytes)!;
  const split = decoded.type === "PROTOBUF" && chosen === undefined ? splitSchemaId(part, record[part]!, record.headers) : undefined;
  return {
    id: decoded.id,
    type: decoded.type,
    ...named,
    ...(typeof split === "object" && { message: readMessagePath(split.payload) }),
    json: data,
    isCut,
  };
}

function showBytes(bytes: Uint8Array | null, maxBytes: number): Bytes | null {
  if (bytes === null) return null;
  const isText = isUtf8(bytes);
  let end = Math.min(bytes.length, maxBytes);
  // Text is not cut within a character.
  while (isText && end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--;
  const data = Buffer.from(bytes.buffer, bytes.byteOffset, end).toString(isText ? "utf8" : "base64");
  return { encoding: isText ? "text" : "base64", data, bytes: bytes.length, isCut: end < bytes.length };
}

/** Estimates the size of the result of `showRecord`. */
export function measureShown({ key, value, headers }: ConsumedRecord, isCut: boolean): number {
  const headerBytes = headers.reduce((sum, header) => sum + 64 + header.key.length + (header.value?.length ?? 0), 0);
  return [key?.length ?? 0, value?.length ?? 0, headerBytes].reduce((sum, bytes) => sum + (isCut ? Math.min(bytes, CUT_BYTES) : bytes), 0);
}
