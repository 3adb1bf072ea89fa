/**
 * Serializes a record key that a REST Proxy request sends in the format JSON, or with a JSON Schema. The key's bytes determine its
 * partition, so they must equal the bytes that Confluent's REST Proxy writes. For example, Confluent's writes 19.90 as 19.9, and an emoji
 * as two \u escapes in upper case.
 */
import { type ExactJson, ExactNumber, parseExactJson, printExactJson } from "../../schema/exact-json.ts";
import { toJavaNumber } from "../../schema/numbers.ts";

/**
 * The maximum length of a JSON key that is rewritten into the notation of Confluent's REST Proxy. A longer key stays as it was sent,
 * because rewriting it would block the event loop. With default settings, a topic rejects such a large key anyway.
 */
const MAX_REWRITTEN_CHARACTERS = 1024 ** 2;
/**
 * Matches what must be written as an upper-case \u escape: existing \u escapes, and surrogates. It also matches an escaped backslash, so
 * that a "u" after it is not mistaken for an escape.
 */
const SPECIAL = /\\\\|\\u[\da-f]{4}|[\ud800-\udfff]/g;

export function printKey(key: ExactJson): string {
  const sent = printExactJson(key);
  if (sent.length > MAX_REWRITTEN_CHARACTERS) return sent;
  return printExactJson(rewriteNumbers(key)).replace(SPECIAL, (found) => {
    if (found === "\\\\") return found;
    return `\\u${(found.length === 1 ? found.charCodeAt(0).toString(16) : found.slice(2)).toUpperCase()}`;
  });
}

/** Rewrites a JSON key, which has passed validation by a JSON Schema, into the bytes that Confluent's REST Proxy would write. */
export function rewriteKey(json: Uint8Array): Uint8Array {
  return json.length > 3 * MAX_REWRITTEN_CHARACTERS ? json : Buffer.from(printKey(parseExactJson(new TextDecoder().decode(json))));
}

function rewriteNumbers(json: ExactJson): ExactJson {
  if (json instanceof ExactNumber) return new ExactNumber(toJavaNumber(json.text));
  if (Array.isArray(json)) return json.map(rewriteNumbers);
  return json instanceof Map ? new Map([...json].map(([name, member]) => [name, rewriteNumbers(member)])) : json;
}
