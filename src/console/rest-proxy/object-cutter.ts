/** Splits a byte stream of concatenated JSON objects, for the REST Proxy. It does not validate the inside of an object. */
import { findStringEnd, STEP_BYTES } from "../../client/records/json-pieces.ts";
import { GrowingBytes } from "../access/growing-bytes.ts";
import { ProxyCodes, ProxyError } from "./proxy-errors.ts";

const [QUOTE, OPEN, CLOSE] = Buffer.from('"{}');
/** White space, and the bytes of a byte order mark. */
const BETWEEN = new Set(Buffer.from(" \t\r\n\uFEFF"));

export class ObjectCutter {
  readonly #held = new GrowingBytes();
  #hasObject = false;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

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
    let start = 0;
    for (let at = 0; at < bytes.length; at++) {
      const byte = bytes[at]!;
      if (this.#isInString) {
        at = findStringEnd(bytes, this.#isEscaped ? at + 1 : at);
        this.#isInString = at >= bytes.length;
        this.#isEscaped = at > bytes.length;
      } else if (byte === OPEN) {
        if (this.#depth++ === 0) start = at;
      } else if (this.#depth === 0) {
        if (!BETWEEN.has(byte))
          throw new ProxyError(ProxyCodes.MALFORMED, "the body must be JSON objects in UTF-8, without commas or an array around them");
      } else if (byte === QUOTE) this.#isInString = true;
      else if (byte === CLOSE && --this.#depth === 0) yield this.#finish(bytes.subarray(start, at + 1));
    }
    if (this.#depth > 0) this.#held.add(bytes.subarray(start));
  }

  expectEnd(): void {
    if (this.#depth > 0) throw new ProxyError(ProxyCodes.MALFORMED, "the body ends within a record");
    if (!this.#hasObject) throw new ProxyError(ProxyCodes.INVALID, "the body has no record");
  }

  #finish(last: Buffer): Buffer {
    this.#hasObject = true;
    if (this.#held.length === 0) return last;
    this.#held.add(last);
    return this.#held.take();
  }
}
