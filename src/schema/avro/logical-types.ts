/**
 * Finds the logical type of an Avro type, and converts those that are stored as bytes to and from JSON. The specification says to ignore a
 * logical type that is unknown or invalid.
 */
import { type ExactJson, ExactNumber } from "../exact-json.ts";
import { fitsBits, isIntegerOf, tryScale, trySplitDecimal } from "../numbers.ts";
import { BadValue, BinaryReader, BinaryWriter } from "./binary.ts";
import type { Branch, FixedType, PrimitiveType } from "./model.ts";
import { TIME_NOTATIONS, type TimeNotation } from "./times.ts";

export interface BytesNotation {
  readonly shownAs: "number" | "string" | "object";
  /** What error messages call the expected value, such as "a UUID". */
  readonly expected: string;
  /** Returns the value as JSON text. Returns undefined only for a decimal type, if the bytes are not a valid decimal of that type. */
  tryShow(bytes: Buffer): string | undefined;
  tryRead(value: ExactJson): Uint8Array | undefined;
}

/** The maximum number of digits of a decimal. The conversion time grows with the square of that number. */
export const MAX_DECIMAL_DIGITS = 1000;
export const MAX_DECIMAL_BYTES = 420;
const DURATION_KEYS = ["months", "days", "milliseconds"];

export function tryGetTimeNotation(type: Branch): TimeNotation | undefined {
  const name = type.properties.get("logicalType");
  const notation = typeof name === "string" ? TIME_NOTATIONS.get(name) : undefined;
  return notation?.base === type.kind ? notation : undefined;
}

export function tryGetBytesNotation(type: Branch): BytesNotation | undefined {
  if (type.kind !== "bytes" && type.kind !== "fixed") return undefined;
  const name = type.properties.get("logicalType");
  if (name === "decimal") return tryMakeDecimal(type);
  if (type.kind !== "fixed") return name === "big-decimal" ? BIG_DECIMAL : undefined;
  if (name === "uuid" && type.size === 16) return UUID;
  return name === "duration" && type.size === 12 ? DURATION : undefined;
}

/** Returns the precision and the scale of a decimal. A missing precision, or an attribute that is no integer, gives -1. */
export function getDigits({ properties }: Branch): [number, number] {
  return [properties.get("precision"), properties.has("scale") ? properties.get("scale") : new ExactNumber("0")].map((value) =>
    isIntegerOf(value, 32) ? Number(value.text) : -1,
  ) as [number, number];
}

function tryMakeDecimal(type: PrimitiveType | FixedType): BytesNotation | undefined {
  const [precision, scale] = getDigits(type);
  const size = type.kind === "fixed" ? type.size : undefined;
  if (precision < 1 || scale < 0 || scale > precision || scale > MAX_DECIMAL_DIGITS) return undefined;
  if (size !== undefined && (size > MAX_DECIMAL_BYTES || precision > Math.log10(2) * (8 * size - 1))) return undefined;
  const maxDigits = Math.min(precision, MAX_DECIMAL_DIGITS);
  return {
    shownAs: "number",
    expected: `a number with at most ${maxDigits - scale} digits before the point and ${scale} after it`,
    tryShow: (bytes) => tryShowDecimal(bytes, scale, maxDigits),
    tryRead(value) {
      const unscaled = tryScale(getNumberText(value), scale, maxDigits);
      return unscaled === undefined ? undefined : toTwosComplement(unscaled, size);
    },
  };
}

/**
 * Returns the digits of a JSON number or string. Strings are accepted because people quote decimals to keep other programs from rounding
 * them.
 */
function getNumberText(value: ExactJson): string {
  if (value instanceof ExactNumber) return value.text;
  return typeof value === "string" ? value : "";
}

export function tryShowDecimal(bytes: Buffer, scale: number, maxDigits: number): string | undefined {
  if (bytes.length === 0 || bytes.length > MAX_DECIMAL_BYTES) return undefined;
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString("hex")}`));
  const [sign, digits] = unscaled < 0n ? ["-", String(-unscaled)] : ["", String(unscaled)];
  if (digits.length > maxDigits) return undefined;
  if (scale === 0) return sign + digits;
  if (scale < 0 || scale > MAX_DECIMAL_DIGITS) return `${sign}${digits}e${-scale}`;
  const padded = digits.padStart(scale + 1, "0");
  return `${sign}${padded.slice(0, -scale)}.${padded.slice(-scale)}`;
}

/** Encodes an integer in big-endian two's complement. Without a size, it uses as few bytes as hold the value and its sign. */
function toTwosComplement(value: bigint, size = ((value < 0n ? ~value : value).toString(2).length >> 3) + 1): Buffer {
  const hex = BigInt.asUintN(8 * size, value).toString(16);
  return Buffer.from(hex.padStart(2 * size, "0"), "hex");
}

/** Avro's logical type `big-decimal`. Its bytes hold the unscaled value encoded as Avro bytes, followed by the scale as an Avro int. */
const BIG_DECIMAL: BytesNotation = {
  shownAs: "number",
  expected: `a number with at most ${MAX_DECIMAL_DIGITS} digits`,
  tryShow(bytes) {
    const reader = new BinaryReader(bytes);
    try {
      const text = tryShowDecimal(reader.readBytes(), reader.readInt(), MAX_DECIMAL_DIGITS);
      return reader.bytesLeft === 0 ? text : undefined;
    } catch (error) {
      if (error instanceof BadValue) return undefined;
      throw error;
    }
  },
  tryRead(value) {
    const parts = trySplitDecimal(getNumberText(value));
    if (parts === undefined || parts.digits.length > MAX_DECIMAL_DIGITS || !fitsBits(BigInt(parts.scale), 32)) return undefined;
    const writer = new BinaryWriter();
    writer.writeBytes(toTwosComplement(BigInt(`${parts.sign}0${parts.digits}`)));
    writer.writeLong(parts.scale);
    return writer.copy();
  },
};

const UUID: BytesNotation = {
  shownAs: "string",
  expected: "a UUID",
  tryShow: (bytes) => bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})(.{12})/, '"$1-$2-$3-$4-$5"'),
  tryRead(value) {
    const isUuid = typeof value === "string" && /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value);
    return isUuid ? Buffer.from(value.replaceAll("-", ""), "hex") : undefined;
  },
};

const DURATION: BytesNotation = {
  shownAs: "object",
  expected: 'an object with "months", "days" and "milliseconds", each from 0 to 4294967295',
  tryShow: (bytes) => `{${DURATION_KEYS.map((key, at) => `"${key}":${bytes.readUInt32LE(4 * at)}`).join(",")}}`,
  tryRead(value) {
    if (!(value instanceof Map) || value.size !== DURATION_KEYS.length) return undefined;
    const bytes = Buffer.alloc(12);
    for (const [at, key] of DURATION_KEYS.entries()) {
      const member = value.get(key);
      const count = member instanceof ExactNumber ? tryScale(member.text, 0, 10) : undefined;
      if (count === undefined || count < 0n || count >= 2n ** 32n) return undefined;
      bytes.writeUInt32LE(Number(count), 4 * at);
    }
    return bytes;
  },
};
