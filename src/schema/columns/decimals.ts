/**
 * Converts decimals for Iceberg columns. A value with more digits than its declared precision is stored as null. Its table row then also
 * stores the raw bytes of the Kafka record.
 */
import { MAX_DECIMAL_BYTES, MAX_DECIMAL_DIGITS, tryShowDecimal } from "../avro/logical-types.ts";
import { tryScale } from "../numbers.ts";
import type { Column } from "./buffers/column.ts";
import { BytesColumn, type FixedColumn } from "./buffers/leaves.ts";
import { MAX_PRECISION, toDecimalType } from "./column-types.ts";
import { TWO_TO_32 } from "./longs.ts";
import { createShape, type Read, type Shape } from "./shape.ts";
import type { PrimitiveType } from "./table-schema.ts";

export interface DecimalMeaning {
  readonly type: PrimitiveType;
  /**
   * Whether this decimal can also be written as text. If the table already has a string column for the field, that column then stays in
   * use.
   */
  readonly fitsString?: boolean;
  /** Adds a decimal from the unscaled number, big-endian, in two's complement. */
  putBytes(column: Column, position: number, bytes: Uint8Array, start: number, end: number): void;
  /** Adds a decimal from a JSON number. */
  putNumber(column: Column, position: number, text: string): void;
}

/** The length in bytes up to which any integer is exact as a JavaScript number, which has 53 bits of precision. */
const SAFE_BYTES = 6;

export const UNSIGNED_LONG = toDecimalType({ precision: 20, scale: 0 });

/**
 * Returns the column type and the conversions for a decimal. The type is a string if Iceberg has no such decimal, or if `precision` is NaN.
 */
export function createDecimalMeaning(precision: number, scale: number): DecimalMeaning {
  if (!(precision >= 1 && precision <= MAX_PRECISION && scale >= 0 && scale <= precision)) {
    return {
      type: "string",
      putBytes: (column: BytesColumn, position, bytes, start, end) => putDecimalText(column, position, bytes.subarray(start, end), scale),
      putNumber: (column: BytesColumn, position, text) => column.addText(position, text),
    };
  }
  const limit = 10n ** BigInt(precision);
  const safeLimit = Number(limit);
  const put = (column: FixedColumn, position: number, value: bigint | undefined): void => {
    if (value !== undefined && value < limit && value > -limit) column.addBigInt(position, value);
    else column.state.countNulled();
  };
  return {
    type: toDecimalType({ precision, scale }),
    putBytes(column: FixedColumn, position, bytes, start, end) {
      if (end === start || end - start > SAFE_BYTES) return put(column, position, tryReadUnscaled(bytes, start, end));
      let value = (bytes[start]! << 24) >> 24;
      for (let at = start + 1; at < end; at++) value = 256 * value + bytes[at]!;
      if (Math.abs(value) >= safeLimit) return put(column, position, undefined);
      const high = Math.floor(value / TWO_TO_32);
      column.addWords(position, (value - high * TWO_TO_32) | 0, high, high >> 31, high >> 31);
    },
    putNumber: (column: FixedColumn, position, text) => put(column, position, tryScale(text, scale, precision)),
  };
}

/**
 * Handles a decimal that has a scale but no precision. Its column gets Iceberg's maximum precision of 38. Release 0.2.0 created a string
 * column for such a decimal instead, so the value can also be written as a string.
 */
export function createWidestDecimalMeaning(scale: number): DecimalMeaning {
  const [decimal, text] = [createDecimalMeaning(MAX_PRECISION, scale), createDecimalMeaning(Number.NaN, scale)];
  const choose = (column: Column) => (column instanceof BytesColumn ? text : decimal);
  return {
    type: decimal.type,
    fitsString: true,
    putBytes: (column, position, bytes, start, end) => choose(column).putBytes(column, position, bytes, start, end),
    putNumber: (column, position, number) => choose(column).putNumber(column, position, number),
  };
}

export function createDecimalShape({ type, fitsString }: DecimalMeaning, read: Read): Shape {
  return { ...createShape(type, read), fitsString };
}

export function tryPrintDecimal(unscaled: Uint8Array, scale: number): string | undefined {
  return (scale | 0) === scale ? tryShowDecimal(Buffer.from(unscaled), scale, MAX_DECIMAL_DIGITS) : undefined;
}

export function putDecimalText(column: BytesColumn, position: number, unscaled: Uint8Array, scale: number): void {
  const text = tryPrintDecimal(unscaled, scale);
  if (text === undefined) column.state.countNulled();
  else column.addText(position, text);
}

function tryReadUnscaled(bytes: Uint8Array, start: number, end: number): bigint | undefined {
  if (end === start || end - start > MAX_DECIMAL_BYTES) return undefined;
  return BigInt.asIntN(8 * (end - start), BigInt(`0x${bytes.subarray(start, end).toHex()}`));
}
