/**
 * Converts the statistics of row groups to the bounds of a file, in Iceberg's binary form of a single value (appendix D of its
 * specification). Readers skip files by these bounds. So a bound may be wider than the values, or absent, but never narrower.
 */
import type { ParquetColumn } from "../../native/parquet-addon.ts";

/** The maximum length of a bound, in code points for a string and in bytes for a binary value. */
export const BOUND_LENGTH = 16;

const [FIRST_SURROGATE, LAST_SURROGATE, LAST_CODE_POINT] = [0xd800, 0xdfff, 0x10ffff];

export interface Bounds {
  readonly lower: Buffer;
  /** The upper bound. It is undefined if every value within the length limit is less than the column's maximum. */
  readonly upper: Buffer | undefined;
}

export interface PlainRange {
  readonly min: Buffer;
  readonly max: Buffer;
}

/**
 * Combines the minimum and maximum of each row group into the bounds of one column of a file. `ranges` must not be empty or contain NaN.
 */
export function joinBounds(column: ParquetColumn, ranges: readonly PlainRange[], maxLength: number): Bounds {
  const compare = (left: Buffer, right: Buffer): number => {
    const [first, second] = [readNumber(column, left), readNumber(column, right)];
    return first === undefined || second === undefined ? Buffer.compare(left, right) : Number(first > second) - Number(first < second);
  };
  const min = ranges.map((range) => range.min).reduce((least, next) => (compare(next, least) < 0 ? next : least));
  const max = ranges.map((range) => range.max).reduce((greatest, next) => (compare(next, greatest) > 0 ? next : greatest));
  if (column.converted === "DECIMAL") return { lower: toDecimal(column, min), upper: toDecimal(column, max) };
  if (column.converted === "UTF8") return cutStrings(min, max, maxLength);
  if (column.physical === "BYTE_ARRAY") return { lower: min.subarray(0, maxLength), upper: cutUpperBytes(max, maxLength) };
  if (column.physical !== "FLOAT" && column.physical !== "DOUBLE") return { lower: min, upper: max };
  // A bound of zero is widened, to -0 for the lower and to +0 for the upper bound. Iceberg sorts -0 before +0, while SQL treats them as
  // equal, so the bounds must include both.
  const zero = (signByte: number): Buffer => Buffer.alloc(min.length).fill(signByte, min.length - 1);
  return { lower: readNumber(column, min) === 0 ? zero(0x80) : min, upper: readNumber(column, max) === 0 ? zero(0) : max };
}

/** Decodes a PLAIN-encoded Parquet value as a number. Returns undefined for the types that sort as unsigned bytes. */
function readNumber({ physical }: ParquetColumn, plain: Buffer): number | bigint | undefined {
  switch (physical) {
    case "INT32":
      return plain.readInt32LE();
    case "INT64":
      return plain.readBigInt64LE();
    case "FLOAT":
      return plain.readFloatLE();
    case "DOUBLE":
      return plain.readDoubleLE();
    case "FIXED_LEN_BYTE_ARRAY":
      return BigInt.asIntN(plain.length * 8, BigInt(`0x${plain.toString("hex")}`));
    default:
      return undefined;
  }
}

/** Encodes a decimal as big-endian two's complement, in as few bytes as possible. */
function toDecimal({ physical }: ParquetColumn, plain: Buffer): Buffer {
  const bytes = physical === "FIXED_LEN_BYTE_ARRAY" ? plain : Buffer.from(plain).reverse();
  let start = 0;
  while (start + 1 < bytes.length && bytes.readInt8(start) === bytes.readInt8(start + 1) >> 7) start++;
  return bytes.subarray(start);
}

function cutUpperBytes(max: Buffer, maxLength: number): Buffer | undefined {
  if (max.length <= maxLength) return max;
  const last = max.subarray(0, maxLength).findLastIndex((byte) => byte < 0xff);
  return last < 0 ? undefined : Buffer.from([...max.subarray(0, last), max[last]! + 1]);
}

function cutStrings(min: Buffer, max: Buffer, maxLength: number): Bounds {
  const toPoints = (text: Buffer): number[] => Array.from(text.toString(), (character) => character.codePointAt(0)!);
  const toBytes = (points: readonly number[]): Buffer => Buffer.from(String.fromCodePoint(...points));
  const lower = toBytes(toPoints(min).slice(0, maxLength));
  const points = toPoints(max);
  if (points.length <= maxLength) return { lower, upper: max };
  const last = points.slice(0, maxLength).findLastIndex((point) => point < LAST_CODE_POINT);
  if (last < 0) return { lower, upper: undefined };
  const next = points[last]! + 1;
  return { lower, upper: toBytes([...points.slice(0, last), next === FIRST_SURROGATE ? LAST_SURROGATE + 1 : next]) };
}
