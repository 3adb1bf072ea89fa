/**
 * The bytes of a key in the format JSON. They choose the partition, so they must be those of Confluent's REST Proxy.
 * It writes 19.90 as 19.9, and an emoji as two escapes in upper case.
 */
import { type ExactJson, ExactNumber, printExactJson } from "../../schema/exact-json.ts";
import { toJavaNumber } from "../../schema/numbers.ts";

/** A longer key stays as it was sent, because rewriting it would block the event loop. */
const MAX_REWRITTEN_CHARACTERS = 256 * 1024;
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

function rewriteNumbers(json: ExactJson): ExactJson {
  if (json instanceof ExactNumber) return new ExactNumber(toJavaNumber(json.text));
  if (Array.isArray(json)) return json.map(rewriteNumbers);
  return json instanceof Map ? new Map([...json].map(([name, member]) => [name, rewriteNumbers(member)])) : json;
}
