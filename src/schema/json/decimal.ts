/** Exact arithmetic on JSON numbers. No operation expands an exponent, so 1e999999999 costs as much as 1. */
import { SchemaError } from "../schema.ts";

/** sign × digits × 10^exponent. `digits` neither begins nor ends with a zero, and is empty for 0. */
export interface Decimal {
  readonly sign: -1 | 0 | 1;
  readonly digits: string;
  readonly exponent: number;
  readonly text: string;
}

const MAX_NUMBER_CHARACTERS = 1000;
const MAX_EXPONENT = 1e15;

export function parseDecimal(text: string): Decimal {
  const [mantissa = "", power = "0"] = text.split(/[eE]/);
  if (text.length > MAX_NUMBER_CHARACTERS || Math.abs(Number(power)) > MAX_EXPONENT) {
    throw new SchemaError(`The number ${text.slice(0, 20)}… has too many digits to be checked.`);
  }
  const [whole = "", fraction = ""] = mantissa.split(".");
  const padded = (whole + fraction).replace(/^-?0*/, "");
  let end = padded.length;
  while (padded[end - 1] === "0") end--;
  if (end === 0) return { sign: 0, digits: "", exponent: 0, text };
  const exponent = Number(power) - fraction.length + padded.length - end;
  return { sign: text.startsWith("-") ? -1 : 1, digits: padded.slice(0, end), exponent, text };
}

/** Negative if a < b, 0 if they are equal, and positive otherwise. */
export function compareDecimals(a: Decimal, b: Decimal): number {
  if (a.sign !== b.sign) return a.sign - b.sign;
  const magnitude = a.digits.length + a.exponent - (b.digits.length + b.exponent);
  if (magnitude !== 0) return a.sign * magnitude;
  if (a.digits === b.digits) return 0;
  return a.digits < b.digits ? -a.sign : a.sign;
}

export function isInteger(value: Decimal): boolean {
  return value.exponent >= 0;
}

export function isMultiple(value: Decimal, divisor: Decimal): boolean {
  if (value.sign === 0) return true;
  if (value.exponent < divisor.exponent || divisor.sign === 0) return false;
  // A divisor of n digits has fewer than 4n prime factors 2 or 5. So appending more than 4n zeros to the value cannot change whether it is
  // divisible.
  const zeros = Math.min(value.exponent - divisor.exponent, 4 * divisor.digits.length);
  return BigInt(value.digits + "0".repeat(zeros)) % BigInt(divisor.digits) === 0n;
}

/**
 * Rounds `value` up (`step` 1) or down (`step` -1) to an integer. With `skipsValue`, a `value` that is already an integer moves on to the
 * next one. Returns undefined if the result has too many digits.
 */
export function findNextInteger(value: Decimal, step: 1 | -1, skipsValue: boolean): Decimal | undefined {
  const length = value.digits.length + value.exponent;
  if (length > MAX_NUMBER_CHARACTERS / 2) return undefined;
  const truncated = length > 0 ? BigInt(value.sign) * BigInt(value.digits.padEnd(length, "0").slice(0, length)) : 0n;
  const moves = isInteger(value) ? skipsValue : value.sign === step;
  return parseDecimal(String(moves ? truncated + BigInt(step) : truncated));
}
