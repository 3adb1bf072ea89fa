/**
 * Returns the unsigned CRC-32C of bytes[start, end). `seed` is the result for the preceding bytes, and 0 by default. The native addon
 * implements it, and tests use a lookup table.
 */
export type Crc32c = (bytes: Uint8Array, start: number, end: number, seed?: number) => number;
