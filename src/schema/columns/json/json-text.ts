/** The tokens of JSON (RFC 8259) in UTF-8, read without making objects. Each function leaves the cursor after what it has read. */
import { isUtf8 } from "node:buffer";
import { MAX_DEPTH } from "../../limits.ts";
import { BadRecord } from "../buffers/column.ts";
import type { Cursor } from "../cursor.ts";

export const QUOTE = 0x22;
export const OPEN_ARRAY = 0x5b;
export const CLOSE_ARRAY = 0x5d;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;
export const LETTER_F = 0x66;
export const LETTER_N = 0x6e;
export const LETTER_T = 0x74;
export const MINUS = 0x2d;
export const ZERO = 0x30;
/** What `peek` returns after the last byte. */
export const END = -1;
export const SPACE = 0x20;
const PLUS = 0x2b;
export const COMMA = 0x2c;
export const POINT = 0x2e;
export const COLON = 0x3a;
export const BACKSLASH = 0x5c;
const LETTER_E = 0x65;
const LETTER_U = 0x75;
const LOWER_CASE = 0x20;

const encoder = new TextEncoder();
const [NULL, TRUE, FALSE] = [encoder.encode("null"), encoder.encode("true"), encoder.encode("false")];
const BYTE_ORDER_MARK = encoder.encode("\ufeff");
const SHORT_ESCAPES = encoder.encode('"\\/bfnrt');

/** Skips white space, and returns the next byte. */
export function peek(cursor: Cursor): number {
  const { bytes, end } = cursor;
  for (let { at } = cursor; at < end; at++) {
    const byte = bytes[at]!;
    if (byte > SPACE || (byte !== SPACE && byte !== 0x0a && byte !== 0x0d && byte !== 0x09)) {
      cursor.at = at;
      return byte;
    }
  }
  cursor.at = end;
  return END;
}

export function tryTake(cursor: Cursor, token: Uint8Array): boolean {
  const { bytes, at } = cursor;
  if (token.length > cursor.end - at) return false;
  for (let index = 0; index < token.length; index++) if (bytes[at + index] !== token[index]) return false;
  cursor.at = at + token.length;
  return true;
}

export function skipByteOrderMark(cursor: Cursor): void {
  tryTake(cursor, BYTE_ORDER_MARK);
}

export function refuseSyntax(expected: string): BadRecord {
  return new BadRecord(`The text is not valid JSON. Expected ${expected}.`);
}

/** Creates the error for a value that begins at the cursor and has another type than its schema says. */
export function refuseType(cursor: Cursor, expected: string): BadRecord {
  const byte = peek(cursor);
  const kinds = {
    [QUOTE]: "a string",
    [OPEN_ARRAY]: "an array",
    [OPEN_OBJECT]: "an object",
    [LETTER_T]: "a boolean",
    [LETTER_F]: "a boolean",
  };
  const found = isNumberStart(byte) ? "a number" : kinds[byte as keyof typeof kinds];
  skipValue(cursor);
  return new BadRecord(`Expected ${expected}, but found ${found}.`);
}

/** Skips the opening bracket at the cursor. If the closing one follows, it skips that too and returns false. */
export function enter(cursor: Cursor, closing: number): boolean {
  cursor.at++;
  if (peek(cursor) !== closing) return true;
  cursor.at++;
  return false;
}

/** Skips a comma or the closing bracket. Returns true after a comma. */
export function hasNext(cursor: Cursor, closing: number): boolean {
  const byte = peek(cursor);
  if (byte !== COMMA && byte !== closing) throw refuseSyntax(`"," or "${String.fromCharCode(closing)}"`);
  cursor.at++;
  return byte === COMMA;
}

export function expectKey(cursor: Cursor): void {
  if (peek(cursor) !== QUOTE) throw refuseSyntax("a key in double quotes");
}

export function passColon(cursor: Cursor): void {
  if (peek(cursor) !== COLON) throw refuseSyntax('":"');
  cursor.at++;
}

/** Skips a null. If it returns false, the cursor is at the first byte of another value. */
export function tryTakeNull(cursor: Cursor): boolean {
  return peek(cursor) === LETTER_N && tryTake(cursor, NULL);
}

export function readBoolean(cursor: Cursor): boolean {
  if (tryTake(cursor, TRUE)) return true;
  if (tryTake(cursor, FALSE)) return false;
  throw refuseType(cursor, "a boolean");
}

/** Skips the string that begins at the cursor. Returns true if it has escapes. */
export function passString(cursor: Cursor): boolean {
  const { bytes, end, at: start } = cursor;
  let hasEscapes = false;
  let bits = 0;
  for (let at = start + 1; at < end; at++) {
    const byte = bytes[at]!;
    bits |= byte;
    if (byte > QUOTE && byte !== BACKSLASH) continue;
    if (byte === QUOTE) {
      if (bits >= 0x80 && !isUtf8(bytes.subarray(start, at))) throw new BadRecord("A string is not valid UTF-8.");
      cursor.at = at + 1;
      return hasEscapes;
    }
    if (byte < SPACE) break;
    if (byte !== BACKSLASH) continue;
    hasEscapes = true;
    at += measureEscape(bytes, at + 1);
  }
  throw refuseSyntax("the closing quote of a string");
}

/** Reads the JSON string whose opening quote is at the cursor. The result may have lone surrogates. */
export function readString(cursor: Cursor): string {
  const start = cursor.at;
  return passString(cursor) ? JSON.parse(cursor.getText(start)) : cursor.getText(start + 1, cursor.at - 1);
}

/**
 * Returns the length of a JSON escape sequence, without its backslash. It may read past the record's end. That is harmless, because the
 * string is then unterminated anyway.
 */
function measureEscape(bytes: Uint8Array, at: number): number {
  if (SHORT_ESCAPES.includes(bytes[at]!)) return 1;
  if (bytes[at] === LETTER_U && isHex(bytes[at + 1]!) && isHex(bytes[at + 2]!) && isHex(bytes[at + 3]!) && isHex(bytes[at + 4]!)) return 5;
  throw refuseSyntax("an escape sequence");
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

function isHex(byte: number): boolean {
  return isDigit(byte) || ((byte | LOWER_CASE) >= 0x61 && (byte | LOWER_CASE) <= LETTER_F);
}

export function isNumberStart(byte: number): boolean {
  return byte === MINUS || isDigit(byte);
}

/** What `passNumber` has read last. Without its sign, the number is `digits` times 10 to the power of `exponent`. */
export const lastNumber = { isNegative: false, digits: 0, digitCount: 0, exponent: 0, isPlainInteger: true };

export function passNumber(cursor: Cursor): void {
  const { bytes, end } = cursor;
  let { at } = cursor;
  lastNumber.isNegative = bytes[at] === MINUS;
  if (lastNumber.isNegative) at++;
  const start = at;
  let digits = 0;
  for (; at < end && isDigit(bytes[at]!); at++) digits = 10 * digits + (bytes[at]! - ZERO);
  if (at === start || (bytes[start] === ZERO && at > start + 1)) throw refuseSyntax("a number");
  const wholeEnd = at;
  let exponent = 0;
  if (at < end && bytes[at] === POINT) {
    for (at++; at < end && isDigit(bytes[at]!); at++, exponent--) digits = 10 * digits + (bytes[at]! - ZERO);
    if (exponent === 0) throw refuseSyntax("a digit");
  }
  lastNumber.digits = digits;
  lastNumber.digitCount = wholeEnd - start - exponent;
  cursor.at = at;
  lastNumber.exponent = at < end && (bytes[at]! | LOWER_CASE) === LETTER_E ? exponent + readExponent(cursor) : exponent;
  lastNumber.isPlainInteger = cursor.at === wholeEnd;
}

function readExponent(cursor: Cursor): number {
  const { bytes, end } = cursor;
  const sign = bytes[cursor.at + 1];
  const start = cursor.at + (sign === MINUS || sign === PLUS ? 2 : 1);
  let exponent = 0;
  for (cursor.at = start; cursor.at < end && isDigit(bytes[cursor.at]!); cursor.at++) exponent = 10 * exponent + (bytes[cursor.at]! - ZERO);
  if (cursor.at === start) throw refuseSyntax("a digit");
  return sign === MINUS ? -exponent : exponent;
}

/** Skips a value, and checks its syntax. */
export function skipValue(cursor: Cursor, depth = 0): void {
  const byte = peek(cursor);
  if (byte === QUOTE) passString(cursor);
  else if (isNumberStart(byte)) passNumber(cursor);
  else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
    if (depth >= MAX_DEPTH) throw new BadRecord(`The values of the record are nested more than ${MAX_DEPTH} levels deep.`);
    const closing = byte === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
    for (let hasMore = enter(cursor, closing); hasMore; hasMore = hasNext(cursor, closing)) {
      if (byte === OPEN_OBJECT) {
        expectKey(cursor);
        passString(cursor);
        passColon(cursor);
      }
      skipValue(cursor, depth + 1);
    }
  } else if (!tryTake(cursor, NULL) && !tryTake(cursor, TRUE) && !tryTake(cursor, FALSE)) throw refuseSyntax("a value");
}
