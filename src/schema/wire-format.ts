/**
 * How the key or the value of a record names its schema, as Confluent's serializers write it.
 *
 * | Bytes | Meaning |
 * |---|---|
 * | 0, then 4 bytes | the id, big-endian |
 * | 1, then 16 bytes | the GUID |
 *
 * For Protobuf, the message indexes follow. These bytes are either a prefix of the data, or the value of a record header. If a record has
 * both, the header wins.
 */

export type RecordPart = "key" | "value";

export const SCHEMA_ID_HEADERS = { key: "__key_schema_id", value: "__value_schema_id" } as const;

/** Identifies a schema in the registry: its numeric id, or its GUID in lower case with hyphens. */
export type SchemaId = number | string;

export interface Header {
  readonly key: string;
  readonly value: Uint8Array | null;
}

const ID_MAGIC = 0;
const GUID_MAGIC = 1;
const ID_BYTES = 5;
const GUID_BYTES = 17;

/** Returns undefined if the bytes from `start` to `end` begin with neither an id nor a GUID. */
export function readSchemaId(bytes: Uint8Array, start = 0, end = bytes.length): SchemaId | undefined {
  if (bytes[start] === ID_MAGIC && end - start >= ID_BYTES) {
    return ((bytes[start + 1]! << 24) | (bytes[start + 2]! << 16) | (bytes[start + 3]! << 8) | bytes[start + 4]!) >>> 0;
  }
  if (bytes[start] !== GUID_MAGIC || end - start < GUID_BYTES) return undefined;
  const hex = Buffer.from(bytes.buffer, bytes.byteOffset + start + 1, GUID_BYTES - 1).toString("hex");
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join("-");
}

/** Returns the size of the id in a record, including the magic byte. */
export function measureSchemaId(id: SchemaId): number {
  return typeof id === "number" ? ID_BYTES : GUID_BYTES;
}

/**
 * Splits a key or value into its schema id and the `payload` that a `SchemaFormat` decodes. Returns "bad-header" if the header exists but
 * holds no id, and undefined if no schema is named.
 */
export function splitSchemaId(
  part: RecordPart,
  data: Uint8Array,
  headers: readonly Header[],
): { readonly id: SchemaId; readonly payload: Uint8Array } | "bad-header" | undefined {
  const header = headers.findLast(({ key }) => key === SCHEMA_ID_HEADERS[part])?.value ?? undefined;
  const id = readSchemaId(header ?? data);
  if (id === undefined) return header === undefined ? undefined : "bad-header";
  const rest = (header ?? data).subarray(measureSchemaId(id));
  if (header === undefined) return { id, payload: rest };
  return { id, payload: rest.length === 0 ? data : Buffer.concat([rest, data]) };
}

export function prefixSchemaId(id: number, payload: Uint8Array): Uint8Array {
  const data = new Uint8Array(ID_BYTES + payload.length);
  for (let index = 1; index < ID_BYTES; index++) data[index] = id >>> (8 * (ID_BYTES - 1 - index));
  data.set(payload, ID_BYTES);
  return data;
}

/** Reads the indexes that a Protobuf payload begins with, such as "1.0". `protobuf/records/message-indexes.ts` has their format. */
export function readMessagePath(payload: Uint8Array): string {
  let at = 0;
  const readIndex = (): number => {
    let zigzag = 0;
    for (let shift = 0; at < payload.length; shift += 7) {
      zigzag |= (payload[at]! & 0x7f) << shift;
      if (payload[at++]! < 0x80) break;
    }
    return zigzag >>> 1;
  };
  return Array.from({ length: Math.min(readIndex(), payload.length) }, readIndex).join(".") || "0";
}
