/** One writer for many small values that are encoded one after the other. A new writer for each costs an ArrayBuffer and a DataView. */
import { Writer } from "./writer.ts";

/** A value that has made the writer grow beyond this keeps its memory, and is not copied. */
const KEPT_BYTES = 16 * 1024;

export class ScratchWriter {
  #writer = new Writer(1024);

  /** The empty writer. It must not be used after `finish`, or after the next `take`. */
  take(): Writer {
    this.#writer.clear();
    return this.#writer;
  }

  /** The written bytes, which belong to the caller. */
  finish(): Uint8Array {
    const writer = this.#writer;
    if (writer.capacityBytes <= KEPT_BYTES) return writer.cutFrom(0);
    this.#writer = new Writer(1024);
    return writer.toBytes();
  }
}
