/** Keeps one writer for values that are encoded one after the other. A new writer for each costs an ArrayBuffer and a DataView. */
import { Writer } from "./writer.ts";

export class ScratchWriter {
  readonly #keptBytes: number;
  #spare: Writer | undefined;

  /** `keptBytes` is the largest buffer size that is kept for reuse. A writer whose buffer has grown beyond it is not reused. */
  constructor(keptBytes = 16 * 1024) {
    this.#keptBytes = keptBytes;
  }

  /** Returns an empty writer. It is a new one if the previous writer has not been given back. */
  take(): Writer {
    const writer = this.#spare ?? new Writer(1024);
    this.#spare = undefined;
    writer.clear();
    return writer;
  }

  /**
   * Offers a writer for reuse. If it returns true, the writer's bytes must be copied before the next `take`. If it returns false, the
   * writer has grown too large and stays with the caller.
   */
  giveBack(writer: Writer): boolean {
    if (writer.capacityBytes > this.#keptBytes) return false;
    this.#spare = writer;
    return true;
  }

  /** Gives the writer back, and returns its bytes, which belong to the caller. */
  finish(writer: Writer): Uint8Array {
    return this.giveBack(writer) ? writer.cutFrom(0) : writer.toBytes();
  }
}
