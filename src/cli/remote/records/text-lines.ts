/** Splits the plain lines of `weir produce` into headers, key and value, in the order of Kafka's console producer. */
import { isUtf8 } from "node:buffer";
import { keepTrouble, usage } from "../../../base/trouble.ts";
import { asBuffer } from "../../../client/records/record-lines.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import { readSchemaId } from "../../../schema/wire-format.ts";
import type { Lines } from "./input-lines.ts";
import type { LineRecord, ReadRecords } from "./line-sender.ts";

export interface HeaderLayout {
  /** The delimiter after the last header. */
  readonly delimiter: string;
  readonly separator: string;
  readonly keySeparator: string;
}

export interface LineLayout {
  /** The text between the key and the value of an input line. Undefined if lines have no key. */
  readonly keySeparator?: string | undefined;
  /** How the headers at the start of an input line are separated. Undefined if lines have no headers. */
  readonly headers?: HeaderLayout | undefined;
  /** The text that stands for null in a key, a value or a header's value. */
  readonly nullMarker?: string | undefined;
  /** Each line is a key, and its value is null. */
  readonly isTombstone?: boolean;
}

const [SPACE, TAB, QUOTE, BACKSLASH] = Buffer.from(' \t"\\');
const [OPENING, CLOSING] = [new Set(Buffer.from("[{")), new Set(Buffer.from("]}"))];

/** Returns the position of the first separator that is outside the strings and brackets of a JSON key, or -1. */
function findAfterJson(line: Buffer, separator: Uint8Array): number {
  let [depth, isInString] = [0, false];
  for (let at = 0; at < line.length; at++) {
    const byte = line[at]!;
    if (isInString && byte === BACKSLASH) at++;
    else if (isInString) isInString = byte !== QUOTE;
    else if (depth <= 0 && line.subarray(at, at + separator.length).equals(separator)) return at;
    else if (byte === QUOTE) isInString = true;
    else depth += Number(OPENING.has(byte)) - Number(CLOSING.has(byte));
  }
  return -1;
}

/** Parses each line with `parse`, which returns undefined for a line without a record. Parsing stops at the first Trouble. */
export function parseEachLine(
  lines: Lines,
  firstLine: number,
  parse: (bytes: Buffer, line: number) => LineRecord | undefined,
): ReadRecords {
  const records: LineRecord[] = [];
  for (const [index, bytes] of lines.entries()) {
    const line = firstLine + index;
    try {
      const record = bytes && parse(asBuffer(bytes), line);
      if (record !== undefined) records.push(record);
    } catch (error) {
      return { records, bad: { line, trouble: keepTrouble(error) } };
    }
  }
  return { records };
}

/**
 * Splits lines into headers, key and value. Blank lines are skipped, unless lines consist only of a value. `hasJsonKey` is true if the key
 * is JSON that a schema will encode.
 */
export function splitLines(lines: Lines, firstLine: number, layout: LineLayout, hasJsonKey = false): ReadRecords {
  const [separator, marker] = [layout.keySeparator, layout.nullMarker].map((text) => (text === undefined ? undefined : Buffer.from(text)));
  const orNull = (bytes: Buffer): Buffer | null => (marker?.equals(bytes) ? null : bytes);
  const isBlank = (bytes: Buffer): boolean => bytes.every((byte) => byte === SPACE || byte === TAB);
  return parseEachLine(lines, firstLine, (whole, line) => {
    if ((layout.headers !== undefined || layout.isTombstone) && isBlank(whole)) return undefined;
    const { headers, rest } =
      layout.headers === undefined ? { headers: undefined, rest: whole } : takeHeaders(whole, layout.headers, orNull);
    if (layout.isTombstone) return { line, headers, key: rest, value: null };
    if (separator === undefined) return { line, headers, key: null, value: orNull(rest) };
    const afterJson = hasJsonKey && readSchemaId(rest) === undefined ? findAfterJson(rest, separator) : -1;
    // If the end of a JSON key cannot be found, the line is split at the first separator, like one with a plain key. A malformed key then
    // reaches the schema encoder, which has the more helpful error message.
    const at = afterJson >= 0 ? afterJson : rest.indexOf(separator);
    if (at >= 0) return { line, headers, key: orNull(rest.subarray(0, at)), value: orNull(rest.subarray(at + separator.length)) };
    if (isBlank(whole)) return undefined;
    const remedy =
      layout.keySeparator === "\\t" ? "for a tab, write --key-separator $'\\t'" : "write each line as KEY, the separator, VALUE";
    throw usage("it has no key separator", remedy);
  });
}

function takeHeaders(line: Buffer, { delimiter, separator, keySeparator }: HeaderLayout, orNull: (bytes: Buffer) => Buffer | null) {
  const form = `begin each line with ${JSON.stringify(`a${keySeparator}1${separator}b${keySeparator}2${delimiter}`)}`;
  const end = line.indexOf(delimiter);
  if (end < 0) throw usage("it has no end of its headers", form);
  const rest = line.subarray(end + Buffer.byteLength(delimiter));
  const all = line.subarray(0, end);
  const headers: RecordHeader[] = [];
  for (let from = orNull(all) === null ? end : 0; from < end;) {
    const found = all.indexOf(separator, from);
    const pair = all.subarray(from, found < 0 ? end : found);
    const at = pair.indexOf(keySeparator);
    if (at < 0) throw usage(`its header ${headers.length + 1} has no value`, form);
    const name = pair.subarray(0, at);
    const value = orNull(pair.subarray(at + Buffer.byteLength(keySeparator)));
    headers.push({ key: name.toString(), value, ...(!isUtf8(name) && { keyBytes: name }) });
    from += pair.length + Buffer.byteLength(separator);
  }
  return { headers, rest };
}
