/**
 * Matches record keys against a key that a user has typed. It tries each encoding that fits the text, and the decoded JSON of keys with a
 * schema.
 */
import { parseExactJson, printExactJson, sortKeys } from "../../schema/exact-json.ts";
import { SchemaError } from "../../schema/schema.ts";
import { type DecoderChoice, encodePlain, type PlainDecoder } from "./plain-decoders.ts";

/**
 * A record's key is not compared with the search key if its JSON is more than this many times as long. It could then only match if it were
 * padded with spaces and escapes.
 */
const MAX_GROWTH = 8;

export interface KeyForm {
  readonly decoder: PlainDecoder;
  readonly bytes: Uint8Array;
}

/**
 * Lists the byte encodings that a typed key may have. With "auto", plain digits are taken as a number and not as hex, unless they begin
 * with 0x or 0. Base64 is never guessed, because most words are valid base64.
 */
export function listKeyForms(text: string, choice: DecoderChoice): KeyForm[] | { readonly problem: string } {
  const encode = (decoder: PlainDecoder) => encodePlain(decoder === "hex" ? text.replace(/^0x/i, "") : text, decoder);
  if (choice !== "auto") {
    const bytes = encode(choice);
    return "problem" in bytes ? bytes : [{ decoder: choice, bytes }];
  }
  const numbers: PlainDecoder[] = ["int16", "int32", "int64", "double"];
  const others: PlainDecoder[] = /^-?(?:0|[1-9]\d*)$/.test(text) ? numbers : ["double", "uuid", "hex"];
  return (["text", ...others] as const).flatMap((decoder) => {
    const bytes = encode(decoder);
    return "problem" in bytes || (bytes.length === 0 && decoder !== "text") ? [] : [{ decoder, bytes }];
  });
}

export function isOneOf(forms: readonly KeyForm[], bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  for (let index = 0; index < forms.length; index++) {
    const wanted = forms[index]!.bytes;
    if (wanted.length !== end - start) continue;
    // The comparison starts at the last byte, because keys tend to differ at their ends.
    let at = wanted.length - 1;
    while (at >= 0 && wanted[at] === bytes[start + at]) at--;
    if (at < 0) return true;
  }
  return false;
}

function tryNormalize(json: string): string | undefined {
  try {
    return printExactJson(sortKeys(parseExactJson(json)));
  } catch (error) {
    if (error instanceof SchemaError) return undefined;
    throw error;
  }
}

/**
 * Returns a test of whether a key's decoded JSON equals the typed text. A string may be typed without quotes, and the fields of an object
 * may have any order.
 */
export function makeDecodedKeyTest(text: string): (json: string) => boolean {
  const quoted = JSON.stringify(text);
  const normalized = tryNormalize(text);
  return (json) => {
    if (json === quoted || json === normalized) return true;
    if (json.length > MAX_GROWTH * quoted.length || !(json.includes("\\") || /^\s*[{[]/.test(json))) return false;
    const other = tryNormalize(json);
    return other !== undefined && (other === normalized || other === quoted);
  };
}
