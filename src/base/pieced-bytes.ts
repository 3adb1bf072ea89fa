/** Copies and checks bytes a piece at a time, because many megabytes at once would block the event loop. */
import { assert } from "./assert.ts";
import { allocateUnfilled } from "./buffer-pool.ts";
import type { Crc32c } from "./crc32c.ts";
import type { Steps } from "./work/steps.ts";

/** The size of a piece. Copying it into new memory takes about 50 µs. */
export const PIECE_BYTES = 64 * 1024;

/** Bytes whose content is fixed, but which are encoded only while they are read. */
export interface PiecedBytes {
  readonly length: number;
  /** Yields all bytes in order, and may be called again. A piece is valid only until the next one is taken. */
  encodePieces(): Iterable<Uint8Array>;
}

function listPieces(bytes: Uint8Array | PiecedBytes): Iterable<Uint8Array> {
  if (!(bytes instanceof Uint8Array)) return bytes.encodePieces();
  if (bytes.length <= PIECE_BYTES) return [bytes];
  return Array.from({ length: Math.ceil(bytes.length / PIECE_BYTES) }, (_, at) => bytes.subarray(at * PIECE_BYTES, (at + 1) * PIECE_BYTES));
}

/** Copies `bytes` to the position `start` of `target`. */
export function* copyInSteps(bytes: Uint8Array | PiecedBytes, target: Uint8Array, start: number): Steps<void> {
  let at = start;
  for (const piece of listPieces(bytes)) {
    if (at > start) yield;
    target.set(piece, at);
    at += piece.length;
  }
  assert(at - start === bytes.length, "the pieces have the announced length", at - start, bytes.length);
}

/** Returns the bytes as one array. */
export function* joinInSteps(bytes: Uint8Array | PiecedBytes): Steps<Uint8Array> {
  if (bytes instanceof Uint8Array) return bytes;
  const joined = allocateUnfilled(bytes.length);
  yield* copyInSteps(bytes, joined, 0);
  return joined;
}

/** Returns whether `bytes` and `other` are equal. */
export function* compareInSteps(bytes: Uint8Array | PiecedBytes, other: Uint8Array): Steps<boolean> {
  if (bytes.length !== other.length) return false;
  let at = 0;
  for (const piece of listPieces(bytes)) {
    if (at > 0) yield;
    if (Buffer.compare(piece, other.subarray(at, at + piece.length)) !== 0) return false;
    at += piece.length;
  }
  return true;
}

/** Returns the CRC32C of bytes[start, end). */
export function* checksumInSteps(crc32c: Crc32c, bytes: Uint8Array, start: number, end: number): Steps<number> {
  let crc = 0;
  for (let at = start; at < end; at += PIECE_BYTES) {
    if (at > start) yield;
    crc = crc32c(bytes, at, Math.min(at + PIECE_BYTES, end), crc);
  }
  return crc;
}
