/** The record header that delays the delivery to a share group. Its value is decimal milliseconds since 1970. */

export const DELIVER_AT_HEADER = "weir.deliver-at";
const ZERO = 0x30;

/** Returns NaN for a malformed value. */
export function parseDueTime(digits: Uint8Array): number {
  let timeMs = digits.length === 0 ? Number.NaN : 0;
  for (const byte of digits) timeMs = byte >= ZERO && byte <= ZERO + 9 ? timeMs * 10 + (byte - ZERO) : Number.NaN;
  return Math.min(timeMs, Number.MAX_SAFE_INTEGER);
}
