/** Parses and prints JSON numbers without rounding them to doubles by accident. */
import { type ExactJson, ExactNumber } from "./exact-json.ts";

/**
 * An exact decimal number, whose value is `digits` divided by 10 to the power of `scale`. For example, 12.30 has the digits "1230" and the
 * scale 2.
 */
export interface DecimalParts {
  readonly sign: "" | "-";
  /** The digits without leading zeros, so they are empty for zero. */
  readonly digits: string;
  readonly scale: number;
}

const DECIMAL = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,10}))?$/;

export function trySplitDecimal(text: string): DecimalParts | undefined {
  const match = DECIMAL.exec(text);
  if (match === null) return undefined;
  const [, sign, whole, fraction = "", exponent = "0"] = match;
  return { sign: sign as "" | "-", digits: `${whole}${fraction}`.replace(/^0+/, ""), scale: fraction.length - Number(exponent) };
}

export function trimZeros({ sign, digits, scale }: DecimalParts): DecimalParts {
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  return { sign, digits: digits.slice(0, end), scale: scale - (digits.length - end) };
}

/** Returns the number in `text` times 10^`scale`. Returns undefined unless that is a whole number of at most `maxDigits` digits. */
export function tryScale(text: string, scale: number, maxDigits: number): bigint | undefined {
  const parts = trySplitDecimal(text);
  if (parts === undefined) return undefined;
  if (parts.digits === "") return 0n;
  const trimmed = trimZeros(parts);
  const zeros = scale - trimmed.scale;
  if (zeros < 0 || trimmed.digits.length + zeros > maxDigits) return undefined;
  return BigInt(`${trimmed.sign}${trimmed.digits}${"0".repeat(zeros)}`);
}

export function fitsBits(value: bigint, bits: number): boolean {
  return BigInt.asIntN(bits, value) === value;
}

/** Whether a number in a schema is an integer that fits in `bits` bits. As in the Java libraries, 1.0 does not count as an integer. */
export function isIntegerOf(value: ExactJson | undefined, bits: 32 | 64): value is ExactNumber {
  return value instanceof ExactNumber && /^-?\d{1,19}$/.test(value.text) && fitsBits(BigInt(value.text), bits);
}

/**
 * Normalizes the text of a JSON number. An integer stays an integer. Other numbers get the notation in which a Java client sends them,
 * without rounding.
 */
export function toCanonicalNumber(text: string): string {
  if (!/[.eE]/.test(text)) return text === "-0" ? "0" : text;
  const parts = trySplitDecimal(text);
  if (parts === undefined) return text;
  if (parts.digits === "") return `${parts.sign}0.0`;
  const { sign, digits, scale } = trimZeros(parts);
  const wholeDigits = digits.length - scale;
  if (wholeDigits < -2 || wholeDigits > 7) return `${sign}${digits[0]}.${digits.slice(1) || "0"}E${wholeDigits - 1}`;
  if (wholeDigits <= 0) return `${sign}0.${"0".repeat(-wholeDigits)}${digits}`;
  return `${sign}${digits.slice(0, wholeDigits).padEnd(wholeDigits, "0")}.${digits.slice(wholeDigits) || "0"}`;
}

/**
 * Prints the number as a Java program does after it has parsed it: 19.90 becomes 19.9. An integer stays exact. Others are rounded to a
 * double.
 */
export function toJavaNumber(text: string): string {
  if (!/[.eE]/.test(text)) return toCanonicalNumber(text);
  const value = Number(text);
  return Number.isFinite(value) && !Object.is(value, -0) ? toCanonicalNumber(value.toExponential()) : showDouble(value);
}

/** Whether the value is the name of NaN or an infinity. JSON has no numbers for these, so they are written as strings. */
export function isNonFiniteName(value: ExactJson): value is string {
  return value === "NaN" || value === "Infinity" || value === "-Infinity";
}

export function showDouble(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`;
  return Object.is(value, -0) ? "-0.0" : String(value);
}

/** Prints a float with the fewest digits that parse to the same 32 bits. */
export function showFloat(value: number): string {
  if (!Number.isFinite(value) || value === 0) return showDouble(value);
  for (let digits = 1; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return String(short);
  }
  return String(value);
}
