/** Stands in for the addon's zstd streams where the addon is not built. It compresses nothing. */
import type { StreamCodec } from "../../../../src/base/stream-codec.ts";

export const COPYING_CODEC: StreamCodec = {
  StreamCompressor: class {
    compress(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
      target.set(source.subarray(start, end), at);
      return end - start;
    }
    close(): void {}
  },
  StreamDecompressor: class {
    decompress(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number, limit: number): string | null {
      if (end - start !== limit - at) return "its length is wrong";
      target.set(source.subarray(start, end), at);
      return null;
    }
    close(): void {}
  },
};
