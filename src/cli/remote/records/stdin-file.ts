/** Stdin that is a file can be read twice: once to check it, and once to send it. */
import { fstatSync, readSync } from "node:fs";

const STDIN = 0;
const READ_BYTES = 1024 * 1024;

export class StdinFile {
  /** The progress of the current read, from 0 to 1. */
  share = 0;
  readonly #size: number;
  /**
   * The file position at which the input starts. It may be above 0, because an earlier command of the shell may have consumed the first
   * lines of stdin. Undefined until the first pass over the file has ended.
   */
  #start: number | undefined;

  private constructor(size: number) {
    this.#size = size;
  }

  static tryOpen(): StdinFile | undefined {
    const status = fstatSync(STDIN);
    return status.isFile() && status.size > 0 ? new StdinFile(status.size) : undefined;
  }

  /** Reads the file from the start of the input. It may be called again for a second pass. Throws the errors of the file system. */
  async *read(): AsyncGenerator<Uint8Array> {
    const start = this.#start;
    let bytes = 0;
    for (;;) {
      const chunk = Buffer.allocUnsafe(READ_BYTES);
      const count = readSync(STDIN, chunk, 0, READ_BYTES, start === undefined ? null : start + bytes);
      if (fstatSync(STDIN).size !== this.#size) throw new Error("its size has changed since the command began");
      if (count === 0) break;
      bytes += count;
      this.share = bytes / (this.#size - (start ?? 0));
      yield chunk.subarray(0, count);
    }
    this.#start ??= this.#size - bytes;
  }
}
