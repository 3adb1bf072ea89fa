/**
 * Readers that each store one primitive JSON value in a column of an Iceberg table. They expect the cursor at the value's first byte. The
 * caller handles JSON nulls.
 */

import type { ExactJson } from "../../exact-json.ts";
import { compareDecimals, isInteger, parseDecimal } from "../../json/decimal.ts";
import { fitsBits, isNonFiniteName, tryScale } from "../../numbers.ts";
import { BadRecord } from "../buffers/column.ts";
import { type BytesColumn, type FixedColumn, toSource } from "../buffers/leaves.ts";
import { CONNECT_DECIMAL, tryGetConnectDecimal } from "../connect-types.ts";
import type { Cursor } from "../cursor.ts";
import { createDecimalMeaning, createDecimalShape, type DecimalMeaning } from "../decimals.ts";
import { multiply } from "../longs.ts";
import { createShape, type Shape } from "../shape.ts";
import { type IntegerMeaning, LONG, putDateText, putTimestampText } from "../times.ts";
import {
  isNumberStart,
  lastNumber,
  passNumber,
  passString,
  peek,
  QUOTE,
  readBoolean,
  readString,
  refuseType,
  skipValue,
  ZERO,
} from "./json-text.ts";

/** The most decimal digits that a double always holds exactly. */
const SAFE_DIGITS = 15;
/** The powers of ten that a double holds exactly. */
const POWERS_OF_TEN = Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));
const NEARLY_2_TO_63 = 9.22e18;

export function shapeBoolean(): Shape {
  return createShape("boolean", (cursor, column: FixedColumn, position) => column.addBoolean(position, readBoolean(cursor)));
}

/** Stores any JSON value as its text. */
export function shapeJson(): Shape {
  return createShape("string", (cursor, column: BytesColumn, position) => {
    const start = cursor.at;
    skipValue(cursor);
    column.addBytes(position, cursor, start, cursor.at);
  });
}

export function shapeString(): Shape {
  return createShape("string", (cursor, column: BytesColumn, position) => {
    expectString(cursor);
    if (!tryAddString(cursor, column, position)) column.state.countNulled();
  });
}

/**
 * Adds the JSON string at the cursor to the column. Returns false, and adds nothing, if the string has a lone surrogate, which UTF-8 cannot
 * encode.
 */
export function tryAddString(cursor: Cursor, column: BytesColumn, position: number): boolean {
  const start = cursor.at;
  if (!passString(cursor)) {
    column.addBytes(position, cursor, start + 1, cursor.at - 1);
    return true;
  }
  const text: string = JSON.parse(cursor.getText(start));
  if (text.isWellFormed()) column.addText(position, text);
  return text.isWellFormed();
}

export function shapeTimeText(type: "date" | "timestamptz"): Shape {
  const put = type === "date" ? putDateText : putTimestampText;
  return createShape(type, (cursor, column: FixedColumn, position) => {
    expectString(cursor);
    put(column, position, readString(cursor));
  });
}

export function shapeInteger({ type, put }: IntegerMeaning = LONG): Shape {
  return createShape(type, (cursor, column: FixedColumn, position) => {
    const start = passExpectedNumber(cursor, "an integer");
    const low = tryGetLong(cursor, start);
    if (low === undefined) column.state.countNulled();
    else put(column, position, low, cursor.high);
  });
}

/**
 * Converts the number that `passNumber` has just skipped to a long. Returns its lower 32 bits, and stores the upper ones in `cursor.high`.
 * Returns undefined if it has more than 64 bits.
 */
function tryGetLong(cursor: Cursor, start: number): number | undefined {
  const { isNegative, digits, digitCount, isPlainInteger } = lastNumber;
  const sign = isNegative ? -1 : 1;
  if (isPlainInteger && digitCount <= SAFE_DIGITS) return multiply(sign * digits, 1, 0, cursor);
  if (isPlainInteger && digits < NEARLY_2_TO_63) {
    // `digits` holds the number as a rounded double, which is off by a few thousand at most. To get the exact value, read the last six
    // digits again from the text, subtract them, and round the rest to whole millions.
    const rest = readLastSixDigits(cursor);
    return multiply(sign * Math.round((digits - rest) / 1e6), 1e6, sign * rest, cursor);
  }
  const value = tryScale(checkInteger(cursor.getText(start)), 0, 19);
  if (value === undefined || !fitsBits(value, 64)) return undefined;
  cursor.high = Number(value >> 32n);
  return Number(BigInt.asIntN(32, value));
}

export function shapeUnsignedLong(): Shape {
  const decimal = createDecimalMeaning(20, 0);
  return createShape(decimal.type, (cursor, column, position) =>
    decimal.putNumber(column, position, checkInteger(cursor.getText(passExpectedNumber(cursor, "an integer")))),
  );
}

/**
 * Creates the reader of a JSON number into a double column. If the double loses digits of the number, the row also keeps the raw record.
 */
export function shapeDouble(): Shape {
  return createShape("double", (cursor, column: FixedColumn, position) => {
    if (peek(cursor) === QUOTE) return column.addFloat(position, readNonFinite(cursor));
    const start = passExpectedNumber(cursor, "a number");
    const { isNegative, digits, digitCount, exponent } = lastNumber;
    if (digitCount <= SAFE_DIGITS && Math.abs(exponent) < POWERS_OF_TEN.length) {
      // The digits and the power of ten are both exact doubles here. So this one operation gives the same correctly rounded result as
      // parsing the text.
      const value = exponent < 0 ? digits / POWERS_OF_TEN[-exponent]! : digits * POWERS_OF_TEN[exponent]!;
      return column.addFloat(position, isNegative ? -value : value);
    }
    const text = cursor.getText(start);
    const value = Number(text);
    if (!Number.isFinite(value)) return column.state.countNulled();
    column.addFloat(position, value);
    const shown = String(value);
    if (shown === text) return;
    if (compareDecimals(parseDecimal(shown), parseDecimal(text)) !== 0) column.state.isPartial = true;
  });
}

/** Creates the column type and reader for Kafka Connect's type `bytes`, given the name and the parameters of its schema. */
export function shapeConnectBytes(name: ExactJson | undefined, parameters: ExactJson | undefined): Shape {
  const decimal = name === CONNECT_DECIMAL ? tryGetConnectDecimal(parameters) : undefined;
  if (decimal !== undefined) return shapeConnectDecimal(decimal);
  return createShape("binary", (cursor, column: BytesColumn, position) => {
    const bytes = readBase64(cursor);
    column.addBytes(position, toSource(bytes), 0, bytes.length);
  });
}

/**
 * Reads a Connect Decimal as either a number or base64. The converter's setting `decimal.format` chooses between them, and the schema does
 * not show it.
 */
function shapeConnectDecimal(decimal: DecimalMeaning): Shape {
  return createDecimalShape(decimal, (cursor, column, position) => {
    if (peek(cursor) !== QUOTE) return decimal.putNumber(column, position, cursor.getText(passExpectedNumber(cursor, "a decimal")));
    const bytes = readBase64(cursor);
    decimal.putBytes(column, position, bytes, 0, bytes.length);
  });
}

function expectString(cursor: Cursor): void {
  if (peek(cursor) !== QUOTE) throw refuseType(cursor, "a string");
}

/** Skips the JSON number at the cursor, and returns the offset at which it begins. Throws a BadRecord if the value is not a number. */
function passExpectedNumber(cursor: Cursor, expected: string): number {
  if (!isNumberStart(peek(cursor))) throw refuseType(cursor, expected);
  const start = cursor.at;
  passNumber(cursor);
  return start;
}

function readLastSixDigits({ bytes, at: end }: Cursor): number {
  let value = 0;
  for (let at = end - 6; at < end; at++) value = 10 * value + (bytes[at]! - ZERO);
  return value;
}

/**
 * Returns the text of a JSON number if it is an integer, and throws a BadRecord otherwise. As in JSON Schema, 1.0 and 1e3 count as
 * integers.
 */
function checkInteger(text: string): string {
  if (!isInteger(parseDecimal(text))) throw new BadRecord("Expected an integer, but found a fraction.");
  return text;
}

/** Reads NaN or an infinity, which Java's and Protobuf's printers write as strings. */
function readNonFinite(cursor: Cursor): number {
  const text = readString(cursor);
  if (!isNonFiniteName(text)) throw new BadRecord("Expected a number, but found a string.");
  return Number(text);
}

function readBase64(cursor: Cursor): Uint8Array {
  expectString(cursor);
  const text = readString(cursor);
  try {
    return Uint8Array.fromBase64(text);
  } catch (error) {
    throw error instanceof SyntaxError ? new BadRecord("A string is not valid base64.") : error;
  }
}
