/**
 * Turns a line of `kcat -J` into the fields of `record-lines.ts`. kcat escapes only quotes, backslashes and control characters, and
 * copies all other bytes. So the line of a binary record is not UTF-8.
 */
import { type JsonObject, tryParseJson } from "../../base/text/json.ts";

const DECODED_FIELDS = ["key_schema_id", "value_schema_id", "key_error", "payload_error"];
const OWN_FIELDS = ["value", "valueBase64", "keyBase64", "timestamp"];
const HIGH_ESCAPE = /\\u(?!00[0-7])/;

export const isKcatLine = (fields: JsonObject): boolean =>
  ("payload" in fields || "tstype" in fields) && OWN_FIELDS.every((name) => !(name in fields));

/**
 * Parses a line of `kcat -J` that is not valid UTF-8. The line is decoded as Latin-1, so each character of the resulting strings is one
 * byte. Returns undefined if the line is not in kcat's format.
 */
export function tryParseBinaryLine(json: Buffer): JsonObject | undefined {
  const text = json.toString("latin1");
  if (!text.startsWith("{") || HIGH_ESCAPE.test(text.replaceAll("\\\\", ""))) return undefined;
  const parsed = tryParseJson(text) as JsonObject | undefined;
  return parsed !== undefined && isKcatLine(parsed) ? parsed : undefined;
}

/**
 * Converts a parsed line of `kcat -J` to the fields of Weir's export format. If that is impossible, it returns a string that says why.
 * `isBinary` must be true if the line comes from `tryParseBinaryLine`.
 */
export function fromKcatLine(line: JsonObject, isBinary: boolean): JsonObject | string {
  const { key, payload, headers = [], ts, tstype: _type, broker: _broker, ...others } = line;
  if (payload === undefined) return 'it has no payload; a tombstone has "payload": null';
  const isText = (part: unknown): boolean => part === null || typeof part === "string";
  if (DECODED_FIELDS.some((name) => name in line) || !isText(key ?? null) || !isText(payload))
    return "its key or payload was decoded, so the line lacks the bytes; run `kcat -J` again without -s";
  if (!Array.isArray(headers) || headers.length % 2 === 1 || !headers.every(isText))
    return 'beside payload, headers must be names and values in turn, such as ["k", "v"]';
  const toField = (name: string, text: unknown): JsonObject =>
    isBinary && typeof text === "string" ? { [`${name}Base64`]: Buffer.from(text, "latin1").toBase64() } : { [name]: text };
  const pairs = Array.from({ length: headers.length / 2 }, (_, at) => ({
    ...toField("key", headers[2 * at]),
    ...toField("value", headers[2 * at + 1]),
  }));
  return { ...others, ...toField("key", key), ...toField("value", payload), headers: pairs, timestamp: ts };
}
