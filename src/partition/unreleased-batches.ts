/**
 * Tracks the batches that are appended and not durable yet, so that waiting fetches learn how many bytes each WAL commit brings. The array
 * is never shortened to zero, because the runtime would give it new memory at each append.
 */
const COMPACT_AT = 2048;

export class UnreleasedBatches {
  /** End offset and size of each batch, in order, in [#head, #end). */
  #pairs: number[] = [];
  #head = 0;
  #end = 0;

  add(endOffset: number, sizeBytes: number): void {
    this.#pairs[this.#end++] = endOffset;
    this.#pairs[this.#end++] = sizeBytes;
  }

  /** Forgets the batches that end at or below `durableEndOffset`, and returns their bytes. */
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
