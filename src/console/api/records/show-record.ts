/** Converts a Kafka record into the JSON of the HTTP API. */
import { isUtf8 } from "node:buffer";
import type { ConsumedRecord } from "../../../client/consumer.ts";
import type { Decoded } from "../../../client/registry/record-codec.ts";
import { type RecordPart, readMessagePath, splitSchemaId } from "../../../schema/wire-format.ts";
import type { RequestMemory } from "../../access/http-memory.ts";
import { ApiProblem } from "../problems.ts";
import type { DecodedParts } from "./decode-records.ts";
import type { Bytes, DecodedPart, TopicRecord } from "./record-schemas.ts";

const CUT_BYTES = 64 * 1024;
const CUT_HEADERS = 200;
const CUT_HEADER_NAME = 1024;

/** The longest escape, such as \u0001, has six characters. */
const ESCAPE_BYTES = 6;
/** The text of a record is copied about this often on its way into a response. */
const TEXT_COPIES = 10;

/**
 * Throws an ApiProblem if the text of a record would take too much memory, and otherwise makes room for it. A batch of 60 kB can have a
 * value of 60 MB of control characters, whose JSON has 360 MB.
 */
export function expectShowable(record: ConsumedRecord, memory: RequestMemory): void {
  const [maxBytes, rawBytes] = [memory.shared.largestTextBytes, measureShown(record, false)];
  if (ESCAPE_BYTES * rawBytes <= maxBytes) return;
  let textBytes = rawBytes;
  for (const part of [record.key, record.value, ...record.headers.map(({ value }) => value)]) {
    if (part === null) continue;
    if (!isUtf8(part)) textBytes += part.length / 3;
    else for (let at = 0; at < part.length && textBytes <= maxBytes; at++) if (part[at]! < 0x20) textBytes += ESCAPE_BYTES - 1;
  }
  if (textBytes <= maxBytes) return void memory.shared.makeRoom?.(TEXT_COPIES * textBytes);
  const message = `the record at offset ${record.offset} of partition ${record.partition} has more than ${maxBytes} bytes as text`;
  throw new ApiProblem(413, "record-too-large", message, {
    remedy: "read it with cut=true, download its value, or raise request.memory.bytes",
  });
}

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
    ...(decoded.hasUnknownFields && { hasUnknownFields: true }),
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
