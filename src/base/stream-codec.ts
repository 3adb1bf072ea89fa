/**
 * Compression of an endless stream in pieces, which `native/src/zstd_stream.rs` implements. A piece may refer to the 128 KiB before it, so
 * pieces must be expanded in their order. Source and target must not overlap.
 */
export interface StreamCodec {
  readonly StreamCompressor: new () => StreamCompressor;
  readonly StreamDecompressor: new () => StreamDecompressor;
}

export interface StreamCompressor {
  /** Compresses source[start, end) into target[at, limit), and returns the piece's length. Throws if the piece does not fit. */
  compress(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number, limit: number): number;
  /** Frees the memory. */
  close(): void;
}

export interface StreamDecompressor {
  /**
   * Expands the piece source[start, end), which must fill target[at, limit) exactly. Returns null, or what is wrong with the piece. After a
   * fault, only `close` may be called.
   */
  decompress(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number, limit: number): string | null;
  /** Frees the memory. */
  close(): void;
}
