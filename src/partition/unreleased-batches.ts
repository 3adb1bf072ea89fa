/**
 * Tracks a partition's batches that are appended but not durable yet, so that waiting fetches learn how many bytes each WAL write makes
 * readable. The array of batches is reused instead of being emptied, because the runtime would otherwise allocate new memory at each
 * append. It is compacted once COMPACT_AT elements at its front are unused.
 */
const COMPACT_AT = 2048;

export class UnreleasedBatches {
  /**
   * The end offset and the size of each batch, as consecutive pairs of numbers. Only the indexes from `#head` to below `#end` are in use.
   */
  #pairs: number[] = [];
  #head = 0;
  #end = 0;

  add(endOffset: number, sizeBytes: number): void {
    this.#pairs[this.#end++] = endOffset;
    this.#pairs[this.#end++] = sizeBytes;
  }

  /** Forgets the batches that end at or below `durableEndOffset`, and returns their total size in bytes. */
  release(durableEndOffset: number): number {
    let bytes = 0;
    for (; this.#head < this.#end && this.#pairs[this.#head]! <= durableEndOffset; this.#head += 2) bytes += this.#pairs[this.#head + 1]!;
    if (this.#head >= COMPACT_AT) this.#pairs = this.#pairs.slice(this.#head, this.#end);
    else if (this.#head < this.#end) return bytes;
    this.#end -= this.#head;
    this.#head = 0;
    return bytes;
  }
}
