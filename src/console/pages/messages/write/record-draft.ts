/**
 * The editing state (draft) of a record that the user is about to produce or resend. A key, value or header whose text was not changed is
 * sent with its original bytes.
 */
import { encodePlain, type PlainDecoder, tryDecodePlain } from "../../../../client/records/plain-decoders.ts";
import type { NewRecord } from "../../../api/records/produce-schemas.ts";
import type { Bytes } from "../../../api/records/record-schemas.ts";
import { type Decoder, hasFixedSize, type Part, type PartName } from "../pick-decoder.ts";
import { layOutJson, toBytes } from "../record-text.ts";

/**
 * The maximum size of a key or value that is shown for editing. With a longer one, the browser would take seconds to show it, and again for
 * each key press.
 */
const MAX_EDITED_BYTES = 1024 * 1024;

export type Format = Decoder | "null";

/** The schema that encodes the JSON of a key or value. If `id` is set, it is used instead of `version`. */
export interface Encoding {
  readonly subject: string;
  readonly version?: string;
  readonly id?: number | undefined;
  readonly message?: string | undefined;
  /** The schema's type, if it is known. */
  readonly type?: string | undefined;
}

export interface Draft {
  readonly format: Format;
  readonly text: string;
  readonly encoding?: Encoding | undefined;
  /**
   * The original key or value, if the user is resending an existing record. `text` is the original rendered in the selected `format`, or
   * undefined if that format cannot show it.
   */
  readonly original?: { readonly part: Part | undefined; readonly text: string | undefined };
}

export interface HeaderDraft {
  readonly name: string;
  /** The header's name in base64. It is set only if the name is not valid UTF-8. */
  readonly nameBase64?: string | undefined;
  readonly value: Draft;
}

/** An error in the user's input for a record. The dialog shows it beside the input field that `field` names. */
export class DraftError extends Error {
  readonly field: string;

  constructor(field: string, message: string) {
    super(message);
    this.field = field;
  }
}

export const indentJson = (json: string): string =>
  layOutJson(json)
    .map(({ text }) => text)
    .join("");

function tryShow(part: Part | undefined, format: Format): string | undefined {
  if (part === undefined || format === "null") return part === undefined && format === "null" ? "" : undefined;
  if (format === "schema" && part.decoded?.json === undefined) return undefined;
  if (part.bytes.bytes > MAX_EDITED_BYTES) return hasFixedSize(format) ? undefined : "";
  if (format === "schema") return indentJson(part.decoded!.json!);
  // Line ends become line feeds, because a browser's text field does the same.
  return tryDecodePlain(toBytes(part.bytes), format)?.replace(/\r\n?/g, "\n");
}

/**
 * Creates the editing state for the key or value of an existing record. `part` must be complete, not truncated, and is undefined for a null
 * key or value. `subject` tells the schema registry in which context to look up the schema id.
 */
export function openDraft(part: Part | undefined, decoder: Decoder, subject = ""): Draft {
  const { id, type, message } = part?.decoded ?? {};
  const encoding = typeof id === "number" && type !== undefined ? { subject, id, type, message } : undefined;
  const formats: Format[] = [decoder === "schema" && encoding === undefined ? "hex" : decoder, "hex", "null"];
  const format = formats.find((each) => tryShow(part, each) !== undefined)!;
  const text = tryShow(part, format)!;
  return { format, text, encoding, original: { part, text } };
}

export const isUnchanged = ({ text, original }: Draft): boolean => text === original?.text;

/** Returns the placeholder for a key or value that is too long to show, and is sent unchanged. */
export const tryDescribeHidden = (draft: Draft): string | undefined =>
  isUnchanged(draft) && (draft.original?.part?.bytes.bytes ?? 0) > MAX_EDITED_BYTES
    ? "Too long to edit here. It is kept, unless you type a replacement."
    : undefined;

/**
 * Switches a key or value that is being edited to another format, such as from text to hex. If the user has not changed the text, the
 * original bytes are shown in the new format, provided that they fit it. Otherwise the text stays as it is, and will be parsed in the new
 * format.
 */
export function changeFormat(draft: Draft, format: Format): Draft {
  if (draft.original === undefined) return { ...draft, format };
  const { part } = draft.original;
  const text = format === "schema" && draft.encoding?.id === undefined ? undefined : tryShow(part, format);
  return { ...draft, format, text: isUnchanged(draft) ? (text ?? draft.text) : draft.text, original: { part, text } };
}

export function changeEncoding(draft: Draft, encoding: Encoding): Draft {
  return { ...draft, encoding, ...(draft.original && { original: { ...draft.original, text: undefined } }) };
}

/** Restores the original's line endings in an edited text, because the browser's text field removes carriage returns. */
function restoreLineEnds(text: string, original: Bytes | undefined): string {
  const ends = (original?.encoding === "text" && original.data.match(/\r\n?|\n/g)) || [];
  const hasSameLines = text.split("\n").length === ends.length + 1;
  let line = 0;
  return text.replaceAll("\n", () => ends[hasSameLines ? line++ : 0] ?? "\n");
}

export const isEncodedBySchema = (draft: Draft): boolean => draft.format === "schema" && !isUnchanged(draft);

/** Returns a draft's bytes as base64, or undefined for null. It must not be called for a draft that a schema encodes. */
function toBase64(draft: Draft, field: string, subject: string): string | undefined {
  const original = draft.original?.part?.bytes;
  if (isUnchanged(draft)) return original?.encoding === "text" ? tryDecodePlain(toBytes(original), "base64") : original?.data;
  if (draft.format === "null") return undefined;
  const bytes = encodePlain(draft.format === "text" ? restoreLineEnds(draft.text, original) : draft.text, draft.format as PlainDecoder);
  if ("problem" in bytes) throw new DraftError(field, `${subject} ${bytes.problem}`);
  return tryDecodePlain(bytes, "base64");
}

/**
 * Returns the `"key":...` or `"value":...` field of the produce request's JSON, as text. JSON that the user has typed is inserted
 * unchanged, so that no number is rounded.
 */
function toMember(name: PartName, draft: Draft): string {
  if (!isEncodedBySchema(draft)) {
    const base64 = toBase64(draft, name, `the ${name}`);
    return base64 === undefined ? `"${name}":null` : `"${name}Base64":"${base64}"`;
  }
  if (!draft.encoding?.subject) throw new DraftError(name, `name the subject whose schema encodes the ${name}`);
  // The encoding has an id until the user chooses another schema.
  if (draft.encoding.id !== undefined && draft.original?.part?.decoded?.hasUnknownFields) {
    const remedy = "Edit it as hex to keep them, or choose “Other schema” to write only the fields that are shown";
    throw new DraftError(name, `the ${name} has fields that schema ${draft.encoding.id} lacks, and an edit would lose them. ${remedy}`);
  }
  try {
    JSON.parse(draft.text);
  } catch (error) {
    throw new DraftError(name, `the schema needs the ${name} as JSON: ${(error as Error).message}`);
  }
  return `"${name}":${draft.text.replace(/[\r\n]/g, " ")}`;
}

function toQuery(name: PartName, draft: Draft) {
  if (!isEncodedBySchema(draft)) return {};
  const { subject, version, id, message } = draft.encoding!;
  return { [`${name}Subject`]: subject, [`${name}Version`]: version, [`${name}SchemaId`]: id, [`${name}Message`]: message };
}

/** Parses record headers from text that has one `name: value` on each line. */
export function parseHeaders(text: string): HeaderDraft[] {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  return lines.map((line) => {
    const colon = line.indexOf(":");
    if (colon < 0) throw new DraftError("headers", `the header "${line}" has no colon`);
    return { name: line.slice(0, colon).trim(), value: { format: "text", text: line.slice(colon + 1).trim() } };
  });
}

/**
 * Returns the query and the JSON line of the request that produces the record. An empty key is sent as null, unless the original record had
 * an empty key.
 */
export function toRequest(givenKey: Draft, value: Draft, headers: readonly HeaderDraft[]) {
  const key: Draft = givenKey.text === "" && !isUnchanged(givenKey) ? { format: "null", text: "" } : givenKey;
  const list: NewRecord["headers"] = headers.map((header) => {
    const valueBase64 = toBase64(header.value, "headers", `the header "${header.name}"`);
    const name = header.nameBase64 === undefined ? { key: header.name } : { keyBase64: header.nameBase64 };
    return { ...name, ...(valueBase64 === undefined ? { value: null } : { valueBase64 }) };
  });
  const line = `{${toMember("key", key)},${toMember("value", value)},"headers":${JSON.stringify(list)}}`;
  return { query: { ...toQuery("key", key), ...toQuery("value", value) }, line };
}
