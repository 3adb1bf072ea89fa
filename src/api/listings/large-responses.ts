/**
 * Limits how many large responses are encoded at once. They share the event loop, so a hundred of them side by side would all end late,
 * and hold their memory until then. The others wait in their order, each with its first pieces. A connection has one of them at most.
 *
 * A response gives its place up when an entry waits, for example for the bucket. So none waits for more than processor time.
 */
import type { PieceGate } from "../../protocol/lists/write-lists.ts";

export const MAX_LARGE_RESPONSES = 4;
/** A response is large from 256 KiB on. */
const LARGE_FROM_PIECES = 4;

export class LargeResponses {
  readonly #waiting: (() => void)[] = [];
  #count = 0;

  /** For one response. Once `enter` has returned a promise, `leave` must be called at the end. */
  open(): PieceGate {
    let hasPlace = false;
    return {
      enter: (pieceCount) => {
        if (hasPlace || pieceCount < LARGE_FROM_PIECES) return undefined;
        hasPlace = true;
        return ++this.#count <= MAX_LARGE_RESPONSES ? Promise.resolve() : new Promise((resolve) => this.#waiting.push(resolve));
      },
      leave: () => {
        if (!hasPlace) return;
        hasPlace = false;
        this.#count--;
        this.#waiting.shift()?.();
      },
    };
  }
}
