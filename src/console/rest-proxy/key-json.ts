/**
 * Serializes a record key in the format JSON, or with a JSON Schema. Its bytes determine the partition, so they must equal those of
 * Confluent's REST Proxy. That writes 19.90 as 19.9, and an emoji as two escapes in upper case.
 */
import { type ExactJson, ExactNumber, parseExactJson, printExactJson } from "../../schema/exact-json.ts";
import { toJavaNumber } from "../../schema/numbers.ts";

/**
 * The maximum length of a key that is rewritten. A longer key stays as it was sent, because rewriting it would block the event loop. A
 * topic rejects it by default.
 */
const MAX_REWRITTEN_CHARACTERS = 1024 ** 2;
/** An escaped backslash is matched too, so that the text after it is not taken for an escape. */
const SPECIAL = /\\\\|\\u[\da-f]{4}|[\ud800-\udfff]/g;

export function printKey(key: ExactJson): string {
  const sent = printExactJson(key);
  if (sent.length > MAX_REWRITTEN_CHARACTERS) return sent;
  return printExactJson(rewriteNumbers(key)).replace(SPECIAL, (found) => {
    if (found === "\\\\") return found;
    return `\\u${(found.length === 1 ? found.charCodeAt(0).toString(16) : found.slice(2)).toUpperCase()}`;
  });
}

/** Rewrites a key that a JSON Schema has accepted. */
export function rewriteKey(json: Uint8Array): Uint8Array {
  return json.length > 3 * MAX_REWRITTEN_CHARACTERS ? json : Buffer.from(printKey(parseExactJson(new TextDecoder().decode(json))));
}

function rewriteNumbers(json: ExactJson): ExactJson {
  if (json instanceof ExactNumber) return new ExactNumber(toJavaNumber(json.text));
  if (Array.isArray(json)) return json.map(rewriteNumbers);
  return json instanceof Map ? new Map([...json].map(([name, member]) => [name, rewriteNumbers(member)])) : json;
}
