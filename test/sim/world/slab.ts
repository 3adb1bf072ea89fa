/** Short-lived bytes of clients, cut from shared buffers: an ArrayBuffer of their own costs ten times as much. No byte is used twice. */
const SLAB_BYTES = 64 * 1024;
const MAX_SHARED_BYTES = SLAB_BYTES / 8;

let slab = Buffer.allocUnsafe(SLAB_BYTES);
let usedBytes = 0;

/** Not zeroed. */
function allocateShared(lengthBytes: number): Buffer {
  if (lengthBytes > MAX_SHARED_BYTES) return Buffer.allocUnsafe(lengthBytes);
  if (usedBytes + lengthBytes > SLAB_BYTES) {
    slab = Buffer.allocUnsafe(SLAB_BYTES);
    usedBytes = 0;
  }
  usedBytes += lengthBytes;
  return slab.subarray(usedBytes - lengthBytes, usedBytes);
}

export function concatShared(pieces: readonly Uint8Array[]): Buffer {
  let lengthBytes = 0;
  for (const piece of pieces) lengthBytes += piece.length;
  const all = allocateShared(lengthBytes);
  let at = 0;
  for (const piece of pieces) {
    all.set(piece, at);
    at += piece.length;
  }
  return all;
}
