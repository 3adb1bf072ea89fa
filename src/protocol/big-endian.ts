/**
 * Reads and writes big-endian integers in a byte array. It is for code that touches only a few fields of a batch, where creating a DataView
 * would cost too much.
 */

export function getInt16(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) >> 16) | bytes[at + 1]!;
}

export function getInt32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

export function getUint32(bytes: Uint8Array, at: number): number {
  return getInt32(bytes, at) >>> 0;
}

export function getInt64(bytes: Uint8Array, at: number): bigint {
  const value = getInt64Number(bytes, at);
  return Number.isSafeInteger(value) ? BigInt(value) : (BigInt(getInt32(bytes, at)) << 32n) | BigInt(getUint32(bytes, at + 4));
}

export function setInt16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 8;
  bytes[at + 1] = value;
}

export function setInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 24;
  bytes[at + 1] = value >> 16;
  bytes[at + 2] = value >> 8;
  bytes[at + 3] = value;
}

export function getInt8(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) >> 24;
}

/** Reads an int64. The result is exact within +-2^53, and the nearest double outside that range. Check it with Number.isSafeInteger. */
export function getInt64Number(bytes: Uint8Array, at: number): number {
  return getInt32(bytes, at) * 0x1_0000_0000 + getUint32(bytes, at + 4);
}

/** Writes an int64. `value` must be a safe integer. */
export function setInt64Number(bytes: Uint8Array, at: number, value: number): void {
  setInt32(bytes, at, Math.floor(value / 0x1_0000_0000));
  setInt32(bytes, at + 4, value | 0);
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
