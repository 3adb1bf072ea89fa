/**
 * The format of a compressed stream between two brokers. Each direction is a sequence of *pieces*. Their numbers are little-endian.
 *
 * | at | bytes | field                                                                      |
 * |----|-------|----------------------------------------------------------------------------|
 * | 0  | 2     | length of the content, 1 to PIECE_BYTES_MAX                                |
 * | 2  | 2     | length of the compressed content, or 0 if the content is raw               |
 * | 4  | 4     | CRC32C of all content of this direction, up to the end of this piece       |
 * | 8  |       | the content, raw or compressed                                             |
 *
 * The compressed pieces of a *context* form one zstd frame, of which raw pieces are no part. The checksum runs through all pieces, so it
 * also reveals a piece that is missing or repeated.
 *
 * A direction begins in context 1. A header with the content length 0 is a *switch*. Its second field is the context of the following
 * pieces, plus NEW_FRAME if that context begins a new frame. Only the lanes of relays have switches.
 */
import { assert } from "../../base/assert.ts";
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { StreamCodec, StreamCompressor, StreamDecompressor } from "../../base/stream-codec.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";

export const PIECE_HEADER_BYTES = 8;
/** Incompressible content grows a little, and its length must still fit into two bytes. */
export const PIECE_BYTES_MAX = 63 * 1024;
/** The most that a piece takes, with its header. */
export const STORED_BYTES_MAX = PIECE_HEADER_BYTES + 0xffff;
/** The reader returns at most this much content at once, however well it was compressed. */
export const CONTENT_BYTES_MAX = 4 * PIECE_BYTES_MAX;

/** A context takes about 1 MiB, at both ends together. */
export const CONTEXTS_MAX = 32;
const NEW_FRAME = 0x8000;

export interface PieceTools {
  readonly streamCodec: StreamCodec;
  readonly crc32c: Crc32c;
}

export class PieceWriter {
  readonly #tools: PieceTools;
  readonly #compressors = new Map<number, StreamCompressor>();
  #context = 1;
  #crc = 0;

  constructor(tools: PieceTools) {
    this.#tools = tools;
  }

  /** Writes bytes[start, end) as one piece to `target`, which needs STORED_BYTES_MAX from `at` on. Returns where the piece ends. */
  write(bytes: Uint8Array, start: number, end: number, isRaw: boolean, target: Uint8Array, at: number): number {
    assert(start < end && end - start <= PIECE_BYTES_MAX, "a piece has 1 to PIECE_BYTES_MAX bytes", end - start);
    const contentAt = at + PIECE_HEADER_BYTES;
    let compressedBytes = 0;
    if (isRaw) target.set(end - start === bytes.length ? bytes : bytes.subarray(start, end), contentAt);
    else {
      const compressor = this.#compressors.getOrInsertComputed(this.#context, this.#makeCompressor);
      compressedBytes = compressor.compress(bytes, start, end, target, contentAt, at + STORED_BYTES_MAX);
    }
    this.#crc = this.#tools.crc32c(bytes, start, end, this.#crc);
    return this.#writeHeader(target, at, end - start, compressedBytes) + (compressedBytes || end - start);
  }

  /** Writes a switch if one is needed, and returns where it ends. With `isNew`, the context forgets its earlier content. */
  switchTo(context: number, isNew: boolean, target: Uint8Array, at: number): number {
    assert(context >= 1 && context <= CONTEXTS_MAX, "no such context", context);
    if (context === this.#context && !isNew) return at;
    this.#context = context;
    if (isNew) endFrame(this.#compressors, context);
    return this.#writeHeader(target, at, 0, context + (isNew ? NEW_FRAME : 0));
  }

  close(): void {
    for (const compressor of this.#compressors.values()) compressor.close();
  }

  readonly #makeCompressor = (): StreamCompressor => new this.#tools.streamCodec.StreamCompressor();

  #writeHeader(target: Uint8Array, at: number, first: number, second: number): number {
    writeUint16(target, at, first);
    writeUint16(target, at + 2, second);
    writeUint16(target, at + 4, this.#crc);
    writeUint16(target, at + 6, this.#crc >>> 16);
    return at + PIECE_HEADER_BYTES;
  }
}

function endFrame(contexts: Map<number, { close(): void }>, context: number): void {
  contexts.get(context)?.close();
  contexts.delete(context);
}

function writeUint16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

const readUint16 = (bytes: Uint8Array, at: number): number => bytes[at]! | (bytes[at + 1]! << 8);
const getStoredBytes = (bytes: Uint8Array, at: number): number =>
  PIECE_HEADER_BYTES + (readUint16(bytes, at) && (readUint16(bytes, at + 2) || readUint16(bytes, at)));

/** Turns received chunks into content. It expands pieces only when it is asked to, so a reader that pauses holds no expanded bytes. */
export class PieceReader {
  readonly #tools: PieceTools;
  readonly #recycle: (chunk: Uint8Array) => void;
  readonly #chunks: Uint8Array[] = [];
  /** The read position within the first chunk. */
  #at = 0;
  /** The beginning of a piece that spans chunks. */
  readonly #partial = allocateUnfilled(STORED_BYTES_MAX);
  #partialBytes = 0;
  #spare: ArrayBuffer | undefined;
  readonly #decompressors = new Map<number, StreamDecompressor>();
  #context = 1;
  #crc = 0;

  /** `recycle` receives each chunk when it has been read. */
  constructor(tools: PieceTools, recycle: (chunk: Uint8Array) => void) {
    this.#tools = tools;
    this.#recycle = recycle;
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
  }

  /**
   * Returns the checked content of the next whole pieces, or undefined if more bytes must arrive. The caller owns the result. After this
   * method has thrown DamagedBytes, only `close` may be called.
   */
  next(): Uint8Array | undefined {
    for (let chunk = this.#chunks[0]; chunk !== undefined; chunk = this.#chunks[0]) {
      const content = this.#readFrom(chunk);
      if (content?.length === 0) continue;
      if (content !== undefined) return content;
      this.#chunks.shift();
      this.#at = 0;
      this.#recycle(chunk);
    }
    return undefined;
  }

  /** Takes back a result of `next`, whose memory a later result may then use. */
  reuse({ buffer }: Uint8Array): void {
    if (buffer instanceof ArrayBuffer && buffer.byteLength > (this.#spare?.byteLength ?? 0)) this.#spare = buffer;
  }

  close(): void {
    for (const decompressor of this.#decompressors.values()) decompressor.close();
    this.#chunks.length = 0;
  }

  /** Returns undefined when the chunk has no further whole piece. Its rest is then in `#partial`. */
  #readFrom(chunk: Uint8Array): Uint8Array | undefined {
    const hasPartial = this.#partialBytes > 0;
    if (hasPartial && !this.#gather(chunk)) return undefined;
    let contentBytes = hasPartial ? readContentBytes(this.#partial, 0) : 0;
    let end = this.#at;
    while (end + PIECE_HEADER_BYTES <= chunk.length && end + getStoredBytes(chunk, end) <= chunk.length) {
      if (contentBytes + readContentBytes(chunk, end) > CONTENT_BYTES_MAX) break;
      contentBytes += readContentBytes(chunk, end);
      end += getStoredBytes(chunk, end);
    }
    if (!hasPartial && end === this.#at) return void this.#gather(chunk);
    const content = this.#allocate(contentBytes);
    let filled = hasPartial ? this.#expand(this.#partial, 0, content, 0) : 0;
    this.#partialBytes = 0;
    for (; this.#at < end; this.#at += getStoredBytes(chunk, this.#at)) filled = this.#expand(chunk, this.#at, content, filled);
    return content;
  }

  /** Copies bytes of the current piece into `#partial`, and returns whether that has the whole piece. */
  #gather(chunk: Uint8Array): boolean {
    return this.#gatherUpTo(chunk, PIECE_HEADER_BYTES) && this.#gatherUpTo(chunk, getStoredBytes(this.#partial, 0));
  }

  #gatherUpTo(chunk: Uint8Array, wantedBytes: number): boolean {
    const length = Math.min(wantedBytes - this.#partialBytes, chunk.length - this.#at);
    if (length > 0) {
      this.#partial.set(chunk.subarray(this.#at, this.#at + length), this.#partialBytes);
      this.#partialBytes += length;
      this.#at += length;
    }
    return this.#partialBytes >= wantedBytes;
  }

  #allocate(lengthBytes: number): Uint8Array {
    const spare = this.#spare;
    if (spare === undefined || spare.byteLength < lengthBytes) return allocateUnfilled(lengthBytes);
    this.#spare = undefined;
    return new Uint8Array(spare, 0, lengthBytes);
  }

  /** Writes the content of the piece at `at` to `target`, and returns where it ends there. */
  #expand(source: Uint8Array, at: number, target: Uint8Array, targetAt: number): number {
    const { crc32c } = this.#tools;
    const [start, end] = [at + PIECE_HEADER_BYTES, at + getStoredBytes(source, at)];
    const targetEnd = targetAt + readContentBytes(source, at);
    if (targetEnd === targetAt) this.#switchTo(readUint16(source, at + 2));
    else if (readUint16(source, at + 2) === 0) target.set(source.subarray(start, end), targetAt);
    else {
      const decompressor = this.#decompressors.getOrInsertComputed(this.#context, this.#makeDecompressor);
      const fault = decompressor.decompress(source, start, end, target, targetAt, targetEnd);
      if (fault !== null) throw new DamagedBytes(`a piece that cannot be expanded: ${fault}`);
    }
    this.#crc = crc32c(target, targetAt, targetEnd, this.#crc);
    const statedCrc = readUint16(source, at + 4) + readUint16(source, at + 6) * 0x10000;
    if (this.#crc !== statedCrc) throw new DamagedBytes("a piece with a wrong checksum");
    return targetEnd;
  }

  #switchTo(field: number): void {
    this.#context = field % NEW_FRAME;
    if (this.#context < 1 || this.#context > CONTEXTS_MAX) throw new DamagedBytes(`a switch to context ${this.#context}`);
    if (field >= NEW_FRAME) endFrame(this.#decompressors, this.#context);
  }

  readonly #makeDecompressor = (): StreamDecompressor => new this.#tools.streamCodec.StreamDecompressor();
}

function readContentBytes(bytes: Uint8Array, at: number): number {
  const contentBytes = readUint16(bytes, at);
  if (contentBytes > PIECE_BYTES_MAX) throw new DamagedBytes(`a piece of ${contentBytes} bytes`);
  return contentBytes;
}
