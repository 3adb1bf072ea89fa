/**
 * Kafka's compression codecs for record batches. Decompression is always bounded, so a small input that would expand beyond `maxBytes` is
 * rejected before that memory is allocated. gzip and zstd come from the runtime. Raw snappy blocks and lz4 frames come from the native
 * addon (`BlockCodecs`).
 *
 * Snappy payloads use snappy-java's framing: an 8-byte magic, two int32 versions, and then blocks that each have an int32 length and raw
 * snappy data. A payload without the magic is one raw block. Old librdkafka-based clients send that, and Kafka accepts it.
 */
import { freeIfLarge } from "../base/buffer-pool.ts";
import { messageOf } from "../base/trouble.ts";
import { getInt32, getUint32, setInt32 } from "./big-endian.ts";
import { DecodeError } from "./codec-error.ts";

export const Codec = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;

/** The part of the addon that compression needs. Decompression throws when the input is damaged or larger than `maxBytes`. */
export interface BlockCodecs {
  /** Writes independent blocks of 64 KiB, or of 4 MiB with `hasLargeBlocks`. */
  lz4FrameCompress(bytes: Uint8Array, hasLargeBlocks?: boolean): Uint8Array;
  lz4FrameDecompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
  snappyCompress(bytes: Uint8Array): Uint8Array;
  snappyDecompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
  /** Compresses with lz4's high-compression levels, 1 to 17. Levels above 12 act like 12. */
  lz4HighCompress(bytes: Uint8Array, level: number): Uint8Array;
  /**
   * Scans a batch's records (message format 2) in one pass, whether they are compressed or not. Returns null or undefined if it finds
   * anything unusual. Otherwise it returns the maximum timestamp (-1 if none is set), the minimum timestamp that is set (Infinity if none
   * is), the number of records without a key, the length of the longest record, and the length of the content.
   */
  scanRecords?(
    codec: number,
    bytes: Uint8Array,
    count: number,
    baseTimestampMs: number,
    maxContentBytes: number,
  ): readonly number[] | null | undefined;
  /** Whether a payload has a form that all clients decode. `scanRecords` finds any other form unusual. */
  isPortable?(codec: number, bytes: Uint8Array, maxContentBytes: number): boolean;
}

const XERIAL_MAGIC = [0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00];
const XERIAL_HEADER_BYTES = 16;
const XERIAL_VERSION = 1;
/** The uncompressed size of each block in a snappy payload. It is snappy-java's default. */
const XERIAL_BLOCK_BYTES = 32 * 1024;

/**
 * Kafka's default compression levels (CompressionType). For gzip, -1 selects the library's own default. For lz4, 9 selects the fast codec,
 * and every other level selects the high-compression codec.
 */
export const GZIP_DEFAULT_LEVEL = -1;
export const LZ4_DEFAULT_LEVEL = 9;
export const ZSTD_DEFAULT_LEVEL = 3;

const loadZlib = (): typeof import("node:zlib") => require("node:zlib");

/**
 * Compresses a batch's records. The meaning of `level` depends on the codec, and snappy has none. If it is undefined, Kafka's default
 * applies.
 */
export function compress(codec: number, bytes: Uint8Array, blocks: BlockCodecs, level?: number): Uint8Array {
  switch (codec) {
    case Codec.none:
      return bytes;
    case Codec.gzip:
      return level === undefined || level === GZIP_DEFAULT_LEVEL ? loadZlib().gzipSync(bytes) : loadZlib().gzipSync(bytes, { level });
    case Codec.snappy:
      return snappyXerialCompress(bytes, blocks);
    case Codec.lz4:
      return level === undefined || level === LZ4_DEFAULT_LEVEL ? blocks.lz4FrameCompress(bytes) : blocks.lz4HighCompress(bytes, level);
    case Codec.zstd:
      return zstdCompress(bytes, level ?? ZSTD_DEFAULT_LEVEL);
    default:
      throw new DecodeError(`unknown compression codec ${codec}`);
  }
}

/** The levels above this one differ by larger windows and tables. For 128 MiB of records, those of level 22 take over 600 MiB. */
const ZSTD_LAST_ORDINARY_LEVEL = 19;
const ZSTD_ORDINARY_WINDOW_BYTES = 8 * 1024 * 1024;

/** This uses node:zlib, because Bun's own zstd function accepts no negative levels. */
function zstdCompress(bytes: Uint8Array, level: number): Uint8Array {
  const used = bytes.length > ZSTD_ORDINARY_WINDOW_BYTES ? Math.min(level, ZSTD_LAST_ORDINARY_LEVEL) : level;
  return loadZlib().zstdCompressSync(bytes, { params: { [loadZlib().constants.ZSTD_c_compressionLevel]: used } });
}

/**
 * Decompresses a batch's records. Throws a DecodeError if `bytes` is damaged or truncated, or expands to more than `maxBytes`.
 *
 * The garbage collector frees the result late, because it does not know the size of the addon's arrays. A caller that goes through many
 * batches frees each result with `freeIfLarge`.
 */
export function decompress(codec: number, bytes: Uint8Array, maxBytes: number, blocks: BlockCodecs): Uint8Array {
  try {
    switch (codec) {
      case Codec.none:
        return bytes;
      case Codec.gzip:
        return loadZlib().gunzipSync(bytes, { maxOutputLength: maxBytes });
      case Codec.snappy:
        return snappyXerialDecompress(bytes, maxBytes, blocks);
      case Codec.lz4:
        return blocks.lz4FrameDecompress(bytes, maxBytes);
      case Codec.zstd:
        expectWholeZstdFrames(bytes);
        return loadZlib().zstdDecompressSync(bytes, {
          maxOutputLength: maxBytes,
          params: { [loadZlib().constants.ZSTD_d_windowLogMax]: ZSTD_WINDOW_LOG_MAX },
        });
    }
  } catch (error) {
    if (error instanceof DecodeError) throw error;
    throw new DecodeError(`payload of codec ${codec}: ${messageOf(error)}`);
  }
  throw new DecodeError(`unknown compression codec ${codec}`);
}

/** If blocks of 64 KiB make an lz4 payload so many times larger than the producer's, it gets large blocks. */
const LZ4_GROWTH_MAX = 1.25;

/**
 * Compresses the content of a payload again, in the same codec and in a form that all clients decode. It throws like `decompress`.
 *
 * Linked lz4 blocks can be much smaller than independent ones. A hundred copies of 40 kB of noise take about 60 kB in linked blocks, and
 * 2.5 MB in independent blocks of 64 KiB. Large blocks avoid that, but each consumer needs a buffer of 4 MiB for them.
 */
export function toPortable(codec: number, bytes: Uint8Array, maxBytes: number, blocks: BlockCodecs): Uint8Array {
  const content = decompress(codec, bytes, maxBytes, blocks);
  const usual = compress(codec, content, blocks);
  const large = codec === Codec.lz4 && usual.length > bytes.length * LZ4_GROWTH_MAX ? blocks.lz4FrameCompress(content, true) : undefined;
  freeIfLarge(content);
  if (large === undefined) return usual;
  const [kept, dropped] = large.length < usual.length ? [large, usual] : [usual, large];
  freeIfLarge(dropped);
  return kept;
}

function snappyXerialCompress(bytes: Uint8Array, blocks: BlockCodecs): Uint8Array {
  const parts: Uint8Array[] = [];
  let sizeBytes = XERIAL_HEADER_BYTES;
  for (let at = 0; at < bytes.length; at += XERIAL_BLOCK_BYTES) {
    const part = blocks.snappyCompress(bytes.subarray(at, Math.min(at + XERIAL_BLOCK_BYTES, bytes.length)));
    parts.push(part);
    sizeBytes += 4 + part.length;
  }
  const framed = new Uint8Array(sizeBytes);
  framed.set(XERIAL_MAGIC);
  setInt32(framed, 8, XERIAL_VERSION);
  setInt32(framed, 12, XERIAL_VERSION);
  let at = XERIAL_HEADER_BYTES;
  for (const part of parts) {
    setInt32(framed, at, part.length);
    framed.set(part, at + 4);
    at += 4 + part.length;
    freeIfLarge(part);
  }
  return framed;
}

function snappyXerialDecompress(bytes: Uint8Array, maxBytes: number, blocks: BlockCodecs): Uint8Array {
  if (!XERIAL_MAGIC.every((byte, i) => bytes[i] === byte)) return blocks.snappyDecompress(bytes, maxBytes);
  if (bytes.length < XERIAL_HEADER_BYTES) throw new DecodeError("snappy header is truncated");
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  try {
    for (let at = XERIAL_HEADER_BYTES; at < bytes.length;) {
      if (bytes.length - at < 4) throw new DecodeError(`snappy block length at ${at} is truncated`);
      const length = getInt32(bytes, at);
      if (length < 0 || length > bytes.length - at - 4) throw new DecodeError(`snappy block of ${length} bytes at ${at} is truncated`);
      const part = blocks.snappyDecompress(bytes.subarray(at + 4, at + 4 + length), maxBytes - sizeBytes);
      parts.push(part);
      sizeBytes += part.length;
      at += 4 + length;
    }
    return parts.length === 1 ? parts.pop()! : Buffer.concat(parts, sizeBytes);
  } finally {
    for (const part of parts) freeIfLarge(part);
  }
}

const ZSTD_MAGIC = 0x28b52ffd;
/**
 * The mask and the value that recognize a skippable zstd frame. Its magic is 0x184D2A5? in little-endian order, and is read here as
 * big-endian.
 */
const ZSTD_SKIPPABLE_MASK = 0xf0ffffff;
const ZSTD_SKIPPABLE = 0x502a4d18;
const ZSTD_WINDOW_LOG_MAX = 27;
const DICTIONARY_ID_BYTES = [0, 1, 2, 4];
const CONTENT_SIZE_BYTES = [0, 2, 4, 8];

/**
 * Checks that all zstd frames are complete, by walking their block headers (RFC 8878 section 3.1.1). The runtime's bounded decoder mistakes
 * a truncated frame for the end, and would return partial content.
 */
function expectWholeZstdFrames(bytes: Uint8Array): void {
  let at = 0;
  while (at < bytes.length) {
    if (bytes.length - at < 8) throw new DecodeError(`zstd frame at ${at} is truncated`);
    const magic = getUint32(bytes, at);
    if ((magic & ZSTD_SKIPPABLE_MASK) >>> 0 === ZSTD_SKIPPABLE) at += 8 + littleEndian(bytes, at + 4, 4);
    else if (magic === ZSTD_MAGIC) at = zstdFrameEnd(bytes, at + 4);
    else throw new DecodeError(`no zstd frame at ${at}`);
    if (at > bytes.length) throw new DecodeError("zstd frame is truncated");
  }
}

/** Returns the index after the end of a zstd frame. `at` is the index just after the frame's magic number. */
function zstdFrameEnd(bytes: Uint8Array, at: number): number {
  const descriptor = bytes[at]!;
  const singleSegment = (descriptor & 0x20) !== 0;
  const contentSize = descriptor >>> 6;
  let next = at + 1 + (singleSegment ? 0 : 1) + DICTIONARY_ID_BYTES[descriptor & 3]!;
  next += contentSize === 0 && singleSegment ? 1 : CONTENT_SIZE_BYTES[contentSize]!;
  for (;;) {
    if (bytes.length - next < 3) throw new DecodeError(`zstd block at ${next} is truncated`);
    const header = littleEndian(bytes, next, 3);
    const runLength = ((header >>> 1) & 3) === 1;
    next += 3 + (runLength ? 1 : header >>> 3);
    if ((header & 1) !== 0) break;
  }
  return next + ((descriptor & 0x04) === 0 ? 0 : 4);
}

function littleEndian(bytes: Uint8Array, at: number, size: number): number {
  let value = 0;
  for (let i = size - 1; i >= 0; i--) value = value * 256 + (bytes[at + i] ?? 0);
  return value;
}
