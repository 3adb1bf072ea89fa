/** Reads and writes the big-endian 64-bit integers of stored formats as JavaScript numbers. The magnitude of a value must be below 2^53. */
import { assert } from "../../base/assert.ts";

const TWO_32 = 0x1_0000_0000;

/** Writes an unsigned 64-bit integer, which must be below 2^53. */
export function setUint64(view: DataView, position: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, "a stored offset or position is below 2^53");
  view.setUint32(position, Math.floor(value / TWO_32));
  view.setUint32(position + 4, value >>> 0);
}

/** Reads an unsigned 64-bit integer. Returns NaN if it is 2^53 or more, which the caller must report as damage. */
export function getUint64(view: DataView, position: number): number {
  const high = view.getUint32(position);
  return high < 0x20_0000 ? high * TWO_32 + view.getUint32(position + 4) : Number.NaN;
}

/** Writes a signed 64-bit integer whose magnitude is below 2^53. It is used for timestamps, where Kafka's -1 means none. */
export function setInt64(view: DataView, position: number, value: number): void {
  assert(Number.isSafeInteger(value), "a stored timestamp is a safe integer");
  const high = Math.floor(value / TWO_32);
  view.setInt32(position, high);
  view.setUint32(position + 4, value - high * TWO_32);
}

/** Reads a signed 64-bit integer. Returns NaN if its magnitude is 2^53 or more. */
export function getInt64(view: DataView, position: number): number {
  const value = view.getInt32(position) * TWO_32 + view.getUint32(position + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}
