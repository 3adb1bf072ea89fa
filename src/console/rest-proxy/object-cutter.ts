/** Splits a byte stream of concatenated JSON objects, for the REST Proxy. It does not validate the inside of an object. */
import { findStringEnd } from "../../client/records/json-pieces.ts";
import { ProxyCodes, ProxyError } from "./proxy-errors.ts";

const [QUOTE, OPEN, CLOSE] = Buffer.from('"{}');
/** White space, and the bytes of a byte order mark. */
const BETWEEN = new Set(Buffer.from(" \t\r\n\uFEFF"));

export class ObjectCutter {
  /** The size of the object that has begun. */
  heldBytes = 0;
  #held: Buffer[] = [];
  #hasObject = false;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** Throws a ProxyError where something else follows an object. */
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
    if (this.#depth === 0) return;
    // A copy, so that the rest of the bytes is not kept.
    this.#held.push(Buffer.from(bytes.subarray(start)));
    this.heldBytes += bytes.length - start;
  }

  expectEnd(): void {
    if (this.#depth > 0) throw new ProxyError(ProxyCodes.MALFORMED, "the body ends within a record");
    if (!this.#hasObject) throw new ProxyError(ProxyCodes.INVALID, "the body has no record");
  }

  #finish(last: Buffer): Buffer {
    const whole = this.#held.length === 0 ? last : Buffer.concat([...this.#held, last]);
    this.#held = [];
    this.heldBytes = 0;
    this.#hasObject = true;
    return whole;
  }
}
