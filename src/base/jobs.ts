/** Work that runs off the event loop on native threads. The addon is the real body. The simulator gives a body that completes when its scheduler says. */
export interface Jobs {
  /**
   * Compresses blocks where they lie, at a lower priority than the event loop's. `spans` has a start in `bytes` and a length for each block.
   * A zstd frame shorter than `maxShare` of its block replaces the block's beginning and its length. Other blocks stay as they are. Resolves
   * to the processor time that it took, in milliseconds. Both arrays are the job's until it settles.
   */
  zstdCompressBlocks(bytes: Uint8Array, spans: Uint32Array, level: number, maxShare: number): Promise<number>;
  /**
   * Content of zstd frames, at the start of `target`; resolves to its length. Rejects when it is damaged or larger than `target`. Both arrays are the job's
   * until it settles: `bytes` must not change, and nobody else looks at `target`, which then holds anything where nothing was written.
   */
  zstdDecompressInto(bytes: Uint8Array, target: Uint8Array): Promise<number>;
}
