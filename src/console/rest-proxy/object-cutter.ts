/** Splits a byte stream of concatenated JSON objects, for the REST Proxy. It does not validate the inside of an object. */
import { NestingScanner, STEP_BYTES } from "../../base/text/json-pieces.ts";
import { GrowingBytes } from "../access/growing-bytes.ts";
import { ProxyCodes, ProxyError } from "./proxy-errors.ts";

const [OPEN] = Buffer.from("{");
/** The bytes that are allowed between two JSON objects: white space, and the bytes of a byte order mark. */
const BETWEEN = new Set(Buffer.from(" \t\r\n\uFEFF"));

export class ObjectCutter {
  readonly #held = new GrowingBytes();
  /**
   * Tracks the nesting depth, to find the end of each JSON object. It counts only braces and not brackets, so that a record with an
   * unclosed array does not swallow the records after it.
   */
  readonly #scanner = new NestingScanner({ countsArrays: false });
  #hasObject = false;

  /** The size of the incomplete object so far. */
  get heldBytes(): number {
    return this.#held.length;
  }

  /** Works like `cut`. It also yields undefined after each STEP_BYTES, so that the caller can let the event loop run. */
  *cutInSteps(bytes: Buffer): Generator<Buffer | undefined> {
    for (let at = 0; at < bytes.length; at += STEP_BYTES) {
      if (at > 0) yield undefined;
      yield* this.cut(bytes.subarray(at, at + STEP_BYTES));
    }
  }

  /** Yields each object that `bytes` completes. Throws a ProxyError if anything but white space is between the objects. */
  *cut(bytes: Buffer): Generator<Buffer> {
    for (let at = 0; at < bytes.length; at++) {
      if (this.#scanner.depth === 0 && bytes[at] !== OPEN) {
        if (BETWEEN.has(bytes[at]!)) continue;
        throw new ProxyError(ProxyCodes.MALFORMED, "the body must be JSON objects in UTF-8, without commas or an array around them");
      }
      const start = at;
      at = this.#scanner.findDelimiter(bytes, start);
      if (at < bytes.length) yield this.#finish(bytes.subarray(start, at + 1));
      else this.#held.add(bytes.subarray(start));
    }
  }

  expectEnd(): void {
    if (this.#scanner.depth > 0) throw new ProxyError(ProxyCodes.MALFORMED, "the body ends within a record");
    if (!this.#hasObject) throw new ProxyError(ProxyCodes.INVALID, "the body has no record");
  }

  #finish(last: Buffer): Buffer {
    this.#hasObject = true;
    if (this.#held.length === 0) return last;
    this.#held.add(last);
    return this.#held.take();
  }
}
