/**
 * Writes records as CSV (RFC 4180), for spreadsheets. Producers choose the text of records, so no cell may be read as a formula. The CSV
 * cannot be imported again. `record-lines.ts` has the format that keeps every byte.
 */
import { isUtf8 } from "node:buffer";
import { decodePlain, tryGuessCommonDecoder } from "./plain-decoders.ts";
import { asBuffer, escapeFragile, type ShownPart, type ShownRecord, writeHeaders } from "./record-lines.ts";

/** Without the byte order mark, Excel does not read the file as UTF-8. */
export const CSV_HEAD = "\uFEFFpartition,offset,timestamp,key,value,headers,notes\r\n";

/** Excel has room for 32,767 characters in a cell, and puts the rest into the next rows. */
const MAX_CELL_CHARACTERS = 32_000;
const LAST_TIME_MS = 8_640_000_000_000_000n;
const CONTROL = /[^\P{Cc}\t\r\n]/u;
/**
 * Matches text that gets a leading apostrophe, so that a spreadsheet does not run it as a formula. Text that already begins with an
 * apostrophe gets one too, so that a program can always remove the first.
 */
const FORMULA = /^(?:['\t\r\n]|\s*[=+\-@＝＋－＠])/;
/**
 * Matches the positions inside a cell at which a formula could begin. A spreadsheet that splits at semicolons ignores the cell's quotes,
 * and so starts a new cell in the middle of the text.
 */
const INNER_FORMULA = /(?<=[;\t\r\n])(?=[ "]*(?:=|[+\-@][^;\t\r\n]*[(|]))/g;
/** Matches text that a spreadsheet would round, strip of its zeros, or take for a date. */
const LIKE_NUMBER = /^\s*[($€£]?[\d.,][\d\s.,:/-]*(?:e[+-]?\d+|[%)]|[ap]m)?\s*$/i;
const SAFE_NUMBER = /^(?=.{1,11}$)(?:0|[1-9]\d*)(?:\.\d*[1-9])?$/;

function toCell(text: string): string {
  const isChanged = FORMULA.test(text) || (text.length < 400 && LIKE_NUMBER.test(text) && !SAFE_NUMBER.test(text));
  const cell = (isChanged ? "'" : "") + text.replace(INNER_FORMULA, "'");
  return /[",;\t\r\n]|^ | $/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
}

/**
 * Formats a record as a CSV row, with its line ending. The last column has notes on how to read the others, such as "key is base64, value
 * is null".
 */
export function writeCsvRow(record: ShownRecord): string {
  const notes: string[] = [];
  const fit = (name: string, text: string): string => {
    const guarded = text.replace(INNER_FORMULA, "'");
    if (guarded.length <= MAX_CELL_CHARACTERS) return guarded;
    notes.push(`${name} is cut`);
    return guarded.slice(0, MAX_CELL_CHARACTERS).toWellFormed();
  };
  const show = (name: string, bytes: Uint8Array | null, shown: ShownPart | undefined): string => {
    if (bytes === null) {
      notes.push(`${name} is null`);
      return "";
    }
    const decoded = shown?.isJson ? escapeFragile(shown.text) : shown?.text;
    const text = decoded ?? (isUtf8(bytes) ? asBuffer(bytes).toString() : undefined);
    if (text !== undefined && !CONTROL.test(text)) return fit(name, text);
    const guess = tryGuessCommonDecoder([bytes]);
    notes.push(`${name} is ${guess ?? "base64"}`);
    if (guess !== undefined) return decodePlain(bytes, guess).text;
    return fit(name, asBuffer(bytes).toString("base64"));
  };
  const { partition, offset, timestamp } = record;
  const cells = [
    `${partition}`,
    `${offset}`,
    timestamp >= 0n && timestamp <= LAST_TIME_MS ? new Date(Number(timestamp)).toISOString() : `${timestamp}`,
    show("key", record.key, record.shownKey),
    show("value", record.value, record.shownValue),
    record.headers.length === 0 ? "" : fit("headers", escapeFragile(writeHeaders(record))),
  ];
  return `${[...cells, notes.join(", ")].map(toCell).join(",")}\r\n`;
}

export const writeFailureRow = (reason: string): string => `${toCell(`The export broke off here: ${reason}`)}\r\n`;
