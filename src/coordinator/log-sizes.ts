/**
 * Estimates how many bytes of a coordinator's log lie below an offset, from samples of 16 bytes each. The estimate is never too high, and
 * is exact at the log's end.
 */

interface Step {
  readonly endOffset: number;
  /** The total of all bytes that had been counted when the log ended at `endOffset`. */
  readonly totalBytes: number;
}

export class LogSizes {
  readonly #stepBytes: number;
  /** Samples of the log's total size at some of its offsets, in offset order. They are at least `#stepBytes` apart. */
  #steps: Step[] = [];
  #end: Step = { endOffset: 0, totalBytes: 0 };
  #trimmedBytes = 0;

  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes;
  }

  /** The end offset of the last batch that was recorded. */
  get endOffset(): number {
    return this.#end.endOffset;
  }

  /** The size of the log from its start to its end. */
  get bytes(): number {
    return this.#end.totalBytes - this.#trimmedBytes;
  }

  /** Adds the size of a batch that ends at `endOffset` to the log's size. A batch that was already counted is ignored. */
  note(endOffset: number, sizeBytes: number): void {
    if (endOffset <= this.#end.endOffset) return;
    this.#end = { endOffset, totalBytes: this.#end.totalBytes + sizeBytes };
    if (this.#end.totalBytes - (this.#steps.at(-1)?.totalBytes ?? 0) >= this.#stepBytes) this.#steps.push(this.#end);
  }

  bytesBelow(offset: number): number {
    return Math.max(0, this.#totalBelow(offset) - this.#trimmedBytes);
  }

  /** Records that the log start has advanced to `offset`. */
  trimTo(offset: number): void {
    this.#trimmedBytes = Math.max(this.#trimmedBytes, this.#totalBelow(offset));
    this.#steps = this.#steps.filter(({ endOffset }) => endOffset > offset);
  }

  #totalBelow(offset: number): number {
    if (offset >= this.#end.endOffset) return this.#end.totalBytes;
    let total = 0;
    for (const step of this.#steps) {
      if (step.endOffset > offset) break;
      total = step.totalBytes;
    }
    return total;
  }
}
