/**
 * Caches the short strings and topic ids of recent requests, keyed by their bytes. Nearly every request repeats the client id and the
 * topics of an earlier one. Reusing the string allocates no memory, and a Map lookup can reuse its cached hash.
 *
 * Each cache is a hash table of fixed size without chaining. On a collision, the new entry replaces the old one. So no client can make a
 * lookup slow.
 */
const CELLS = 1024;
export const MAX_NAME_BYTES = 128;
const UUID_BYTES = 16;

const names = new Array<string>(CELLS).fill("");
const uuids = new Array<string | undefined>(CELLS).fill(undefined);
const uuidBytes = new Uint8Array(CELLS * UUID_BYTES);

/**
 * Decodes bytes[start, end) as a string, from the cache if possible. Returns undefined if the bytes are not ASCII. The range must not be
 * longer than MAX_NAME_BYTES.
 */
export function findName(bytes: Uint8Array, start: number, end: number): string | undefined {
  let hash = 0;
  let bits = 0;
  for (let at = start; at < end; at++) {
    hash = (Math.imul(hash, 31) + bytes[at]!) | 0;
    bits |= bytes[at]!;
  }
  if (bits > 0x7f) return undefined;
  const cell = (hash ^ (hash >>> 10)) & (CELLS - 1);
  if (!spells(names[cell]!, bytes, start, end)) names[cell] = decodeText(bytes, start, end, "latin1");
  return names[cell];
}

/** Returns the uuid in the 16 bytes at `start`, as 22 characters of base64url. */
export function findUuid(bytes: Uint8Array, start: number): string {
  const cell = ((bytes[start + 14]! << 8) | bytes[start + 15]!) & (CELLS - 1);
  const known = uuids[cell];
  let difference = 0;
  for (let index = 0; index < UUID_BYTES; index++) difference |= uuidBytes[cell * UUID_BYTES + index]! ^ bytes[start + index]!;
  if (known !== undefined && difference === 0) return known;
  for (let index = 0; index < UUID_BYTES; index++) uuidBytes[cell * UUID_BYTES + index] = bytes[start + index]!;
  uuids[cell] = decodeText(bytes, start, start + UUID_BYTES, "base64url");
  return uuids[cell];
}

export function decodeText(bytes: Uint8Array, start: number, end: number, encoding: "latin1" | "utf8" | "base64url"): string {
  const buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return buffer.toString(encoding, start, end);
}

function spells(text: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) !== bytes[start + index]) return false;
  return true;
}
