/**
 * The send queue of a connection. A response consists of pieces, which are byte arrays or references to records (`ByteSource`) in the WAL
 * buffer, the cache or the object store. A reference is resolved only when the socket is writable. Large pieces are written to the socket
 * directly. The others are first collected in one staging buffer that all connections share, and that keeps nothing between calls.
 *
 * Invariant: every ByteSource that is pushed is released exactly once, either when the socket has taken its last byte, or at `dispose`.
 */
import type { WorkAccount, WorkMemory } from "../api/work-memory.ts";
import { assert } from "../base/assert.ts";
import type { ByteSource } from "../base/byte-source.ts";
import type { OutputPiece } from "../protocol/writer.ts";

export const STAGING_BYTES = 256 * 1024;
/**
 * A part of a response that is at least this large is written to the socket directly. Smaller parts are first copied together into one
 * buffer.
 */
const DIRECT_WRITE_BYTES = 64 * 1024;
/** Once this many parts of responses have been sent, they are removed from the front of the queue's array. */
const COMPACT_AT = 256;

/**
 * The result of writing a connection's queued responses to its socket:
 * - "empty": everything was written.
 * - "blocked": the socket is full.
 * - "loading": the next records are not in memory, and are being read.
 * - "paused": the caller must flush again in the next event-loop iteration.
 */
export type FlushOutcome = "empty" | "blocked" | "loading" | "paused";

export interface OutputSink {
  write(bytes: Uint8Array): number;
  /** A relayed socket takes records as references, because it chooses their way. Returns undefined if they are not in memory. */
  writeRecords?(source: ByteSource, from: number): number | undefined;
}

const sizeOf = (piece: OutputPiece): number => (piece instanceof Uint8Array ? piece.length : piece.sizeBytes);

const FIRST_BYTE = Uint8Array.of(0);

export class OutputQueue {
  readonly #sink: OutputSink;
  readonly #staging: Uint8Array;
  readonly #onLoaded: (error: unknown) => void;
  readonly #work: WorkMemory | undefined;
  readonly #account: WorkAccount = { heldBytes: 0 };
  #pieces: OutputPiece[] = [];
  #first = 0;
  #firstOffset = 0;
  #loading: ByteSource | undefined;
  #isDisposed = false;
  #hasSentFirstByte = false;
  #heldBytes = 0;

  /**
   * `onLoaded` is called when records that a response refers to have been read into memory. If its argument is undefined, the caller must
   * flush again. If it is an error, the caller must close the connection. `privateBytes` are charged to `work`.
   */
  constructor(sink: OutputSink, staging: Uint8Array, onLoaded: (error: unknown) => void, work?: WorkMemory) {
    this.#work = work;
    this.#sink = sink;
    this.#staging = staging;
    this.#onLoaded = onLoaded;
  }

  get isEmpty(): boolean {
    return this.#first === this.#pieces.length;
  }

  /** The unsent bytes that are held in this connection's own buffers. Records that responses only refer to (`ByteSource`) do not count. */
  get privateBytes(): number {
    return this.#heldBytes;
  }

  get holdsWorkMemory(): boolean {
    return this.#account.heldBytes > 0;
  }

  push(pieces: readonly OutputPiece[]): void {
    assert(!this.#isDisposed, "output pushed after dispose");
    for (const piece of pieces) {
      if (piece instanceof Uint8Array) this.#heldBytes += piece.length;
      this.#pieces.push(piece);
    }
    this.#work?.set(this.#account, this.#heldBytes);
  }

  /**
   * Writes a response of one small piece directly if the queue is empty, and queues what the socket does not accept. Returns the bytes
   * written, or undefined if the caller must use `push`.
   */
  tryWrite(pieces: readonly OutputPiece[]): number | undefined {
    const piece = pieces[0];
    if (pieces.length !== 1 || !(piece instanceof Uint8Array) || piece.length > DIRECT_WRITE_BYTES || !this.isEmpty) return undefined;
    const taken = this.#sink.write(piece);
    if (taken < piece.length && !this.#isDisposed) this.push([piece.subarray(taken)]);
    return taken;
  }

  /** Sends the first byte of the next response ahead of it (`client-watch.ts`). */
  sendFirstByte(): void {
    this.#hasSentFirstByte = true;
    if (this.tryWrite([FIRST_BYTE]) === undefined) this.push([FIRST_BYTE]);
  }

  /** Removes that byte from a response, if it was sent. Returns false if the response begins with another one, because it has 16 MiB. */
  trySkipSentByte(pieces: OutputPiece[]): boolean {
    if (!this.#hasSentFirstByte) return true;
    this.#hasSentFirstByte = false;
    const [first] = pieces;
    if (!(first instanceof Uint8Array) || first[0] !== FIRST_BYTE[0]) return false;
    pieces[0] = first.subarray(1);
    return true;
  }

  /**
   * Writes what the socket accepts, up to about `iterationBytes`. So other connections are served while a fast consumer receives a long
   * response.
   */
  flush(iterationBytes: number): { readonly outcome: FlushOutcome; readonly writtenBytes: number } {
    // The limit has a margin for the response's headers, so that a response with `iterationBytes` of records fits into one call.
    const maxBytes = iterationBytes + DIRECT_WRITE_BYTES;
    let writtenBytes = 0;
    while (this.#loading === undefined) {
      this.#dropFinished();
      const head = this.#pieces[this.#first];
      if (head === undefined) return { outcome: "empty", writtenBytes };
      if (writtenBytes >= maxBytes) return { outcome: "paused", writtenBytes };
      const isReferred = this.#sink.writeRecords !== undefined && !(head instanceof Uint8Array);
      const bytes = isReferred ? undefined : (directBytes(head, this.#firstOffset)?.subarray(0, maxBytes - writtenBytes) ?? this.#stage());
      let taken: number | undefined;
      if (bytes === undefined) taken = this.#sink.writeRecords?.(head as ByteSource, this.#firstOffset);
      else if (bytes.length > 0) taken = this.#sink.write(bytes);
      if (taken === undefined) {
        this.#load(head as ByteSource);
        break;
      }
      this.#advance(taken);
      this.#work?.set(this.#account, this.#heldBytes);
      writtenBytes += taken;
      if (taken < (bytes?.length ?? 1)) return { outcome: "blocked", writtenBytes };
    }
    return { outcome: "loading", writtenBytes };
  }

  dispose(): void {
    if (this.#isDisposed) return;
    this.#isDisposed = true;
    for (let index = this.#first; index < this.#pieces.length; index++) releasePiece(this.#pieces[index]);
    this.#pieces = [];
    this.#first = 0;
    this.#heldBytes = 0;
    this.#work?.release(this.#account);
  }

  /**
   * Copies queued pieces into the staging buffer while they fit. It stops at a piece that is not in memory or is better written in place.
   */
  #stage(): Uint8Array {
    let filled = 0;
    let offset = this.#firstOffset;
    for (let index = this.#first; index < this.#pieces.length && filled < this.#staging.length; index++) {
      const piece = this.#pieces[index]!;
      if (index > this.#first && directBytes(piece, 0) !== undefined) break;
      if (this.#sink.writeRecords !== undefined && !(piece instanceof Uint8Array)) break;
      const length = Math.min(sizeOf(piece) - offset, this.#staging.length - filled);
      if (piece instanceof Uint8Array) {
        this.#staging.set(length === piece.length ? piece : piece.subarray(offset, offset + length), filled);
      } else if (length > 0 && !piece.tryCopy(offset, length, this.#staging, filled)) break;
      filled += length;
      offset = 0;
    }
    return this.#staging.subarray(0, filled);
  }

  #load(source: ByteSource): void {
    this.#loading = source;
    source.load().then(
      () => this.#loaded(undefined),
      (error: unknown) => this.#loaded(error ?? new Error("a byte source could not be read")),
    );
  }

  #loaded(error: unknown): void {
    this.#loading = undefined;
    if (!this.#isDisposed) this.#onLoaded(error);
  }

  #advance(taken: number): void {
    let left = taken;
    while (left > 0) {
      const piece = this.#pieces[this.#first];
      assert(piece !== undefined, "more was taken than was offered");
      const rest = sizeOf(piece) - this.#firstOffset;
      if (left < rest) {
        this.#firstOffset += left;
        return;
      }
      left -= rest;
      this.#pop(piece);
    }
  }

  #dropFinished(): void {
    for (let head = this.#pieces[this.#first]; head !== undefined && sizeOf(head) === this.#firstOffset; head = this.#pieces[this.#first])
      this.#pop(head);
  }

  #pop(piece: OutputPiece): void {
    this.#first++;
    this.#firstOffset = 0;
    if (piece instanceof Uint8Array) this.#heldBytes -= piece.length;
    else piece.release();
    if (this.#first === this.#pieces.length) {
      this.#pieces.length = 0;
      this.#first = 0;
    } else if (this.#first >= COMPACT_AT) {
      this.#pieces.splice(0, this.#first);
      this.#first = 0;
    }
  }
}

/**
 * Returns the bytes of a response's piece from `offset` on, if they are in memory and large enough to be written to the socket without a
 * copy. Otherwise it returns undefined.
 */
function directBytes(piece: OutputPiece, offset: number): Uint8Array | undefined {
  if (sizeOf(piece) - offset < DIRECT_WRITE_BYTES) return undefined;
  const bytes = piece instanceof Uint8Array ? piece.subarray(offset) : piece.tryView?.(offset);
  return bytes !== undefined && bytes.length >= DIRECT_WRITE_BYTES ? bytes : undefined;
}

/** Releases the memory that a piece refers to. It is for responses that will not be sent. */
export function releasePiece(piece: OutputPiece | undefined): void {
  if (piece !== undefined && !(piece instanceof Uint8Array)) piece.release();
}
