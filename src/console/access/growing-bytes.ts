/** Collects the chunks of a body in one buffer. A list of chunks of one byte each would take hundreds of times their size. */
export class GrowingBytes {
  length = 0;
  #buffer: Buffer;

  constructor(expectedBytes = 0) {
    this.#buffer = Buffer.allocUnsafe(expectedBytes);
  }

  add(chunk: Uint8Array): void {
    const length = this.length + chunk.length;
    if (length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(length, 2 * this.#buffer.length));
      this.#buffer.copy(larger, 0, 0, this.length);
      this.#buffer = larger;
    }
    this.#buffer.set(chunk, this.length);
    this.length = length;
  }

  /** Returns everything that was added, and empties the buffer. */
  take(): Buffer {
    const bytes = this.#buffer.subarray(0, this.length);
    this.#buffer = Buffer.alloc(0);
    this.length = 0;
    return bytes;
  }
}
