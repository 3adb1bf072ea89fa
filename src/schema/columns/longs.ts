/** Arithmetic on 64-bit integers that are held as two 32-bit halves. This avoids bigints, each of which costs an allocation. */

export const TWO_TO_32 = 2 ** 32;

/** Combines the two 32-bit halves of a long into a number. The result is exact up to 2^53. */
export function toNumber(low: number, high: number): number {
  return high * TWO_TO_32 + (low >>> 0);
}

/**
 * Computes the 64-bit integer `value * factor + rest`. Returns its lower 32 bits, and stores the upper ones in `result.high`. `value` must
 * be a safe integer. `factor` and `rest` must be at most a million.
 */
export function multiply(value: number, factor: number, rest: number, result: { high: number }): number {
  const high = Math.floor(value / TWO_TO_32);
  const low = (value - high * TWO_TO_32) * factor + rest;
  const carry = Math.floor(low / TWO_TO_32);
  result.high = (high * factor + carry) | 0;
  return (low - carry * TWO_TO_32) | 0;
}
