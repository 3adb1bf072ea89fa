/** Decodes UUIDs from the form in which Kafka prints them: 22 characters of base64url for 16 bytes. */

export const BASE64URL_DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
/** Maps a character code to its base64url digit, or to -1 if it is not in the alphabet. */
const DIGITS = Int8Array.from({ length: 128 }, (_, code) => BASE64URL_DIGITS.indexOf(String.fromCharCode(code)));

/**
 * Decodes a UUID in Kafka's base64url form, and writes its 16 bytes into `target` at `at`. Returns false if `id` is not valid. This runs
 * for each record batch, and `Buffer.write` would take several times as long.
 */
export function writeUuidBytes(target: Uint8Array, at: number, id: string): boolean {
  if (id.length !== 22) return false;
  let signs = 0;
  let out = at;
  for (let index = 0; index < 20; index += 4) {
    const bits = (digitAt(id, index) << 18) | (digitAt(id, index + 1) << 12) | (digitAt(id, index + 2) << 6) | digitAt(id, index + 3);
    signs |= bits;
    target[out++] = bits >> 16;
    target[out++] = bits >> 8;
    target[out++] = bits;
  }
  const last = (digitAt(id, 20) << 6) | digitAt(id, 21);
  target[out] = last >> 4;
  return (signs | last) >= 0;
}

function digitAt(id: string, index: number): number {
  return DIGITS[id.charCodeAt(index)] ?? -1;
}
