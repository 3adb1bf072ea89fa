/** Tells text, binary data and data with a schema apart, so that a writer can follow the records that a topic already has. */
import { isUtf8 } from "node:buffer";
import { isLikelyId } from "./chosen-schema.ts";
import { type Header, type RecordPart, readSchemaId, SCHEMA_ID_HEADERS } from "./wire-format.ts";

type Form = "text" | "number" | "binary" | "schema" | number;

const NUMBER_SIZES = [2, 4, 8, 16];
/** Only this many bytes are searched for control characters. */
const HEAD_BYTES = 64;
const [TAB, CARRIAGE_RETURN, SPACE] = [0x09, 0x0d, 0x20];

export const isText = (bytes: Uint8Array): boolean =>
  bytes.subarray(0, HEAD_BYTES).every((byte) => byte >= SPACE || (byte >= TAB && byte <= CARRIAGE_RETURN)) && isUtf8(bytes);

/**
 * Returns the form of a key or value. A number is the schema id that the bytes seem to begin with. "schema" means that a header
 * names the schema.
 */
export function guessForm(part: RecordPart, bytes: Uint8Array, headers: readonly Header[]): Form {
  if (headers.some(({ key, value }) => key === SCHEMA_ID_HEADERS[part] && value !== null)) return "schema";
  const id = readSchemaId(bytes);
  if (isLikelyId(id)) return id as number;
  if (isText(bytes)) return "text";
  return NUMBER_SIZES.includes(bytes.length) ? "number" : "binary";
}

interface FormedRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly Header[];
}

/** Lists the distinct forms of the keys and values. Only keys keep their schema ids, because only a key must repeat its bytes. */
export function listForms(records: readonly FormedRecord[]): Readonly<Record<RecordPart, Form[]>> {
  const list = (part: RecordPart) => records.flatMap((each) => (each[part]?.length ? [guessForm(part, each[part], each.headers)] : []));
  return {
    key: [...new Set(list("key"))],
    value: [...new Set(list("value").map((form): Form => (typeof form === "number" ? "schema" : form)))],
  };
}
