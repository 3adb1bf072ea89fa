/**
 * Limits how many large responses are encoded at once. They share the event loop, so a hundred concurrent ones would all finish late, and
 * hold their memory until then. Further responses wait in a queue, each holding only the part that it has encoded so far. A connection has
 * at most one such response.
 *
 * A response releases its permit while one of its entries waits, for example for the bucket. So a queued response waits only for CPU time.
 */
import type { PieceGate } from "../../protocol/lists/write-lists.ts";

export const MAX_LARGE_RESPONSES = 4;
/** A response counts as large once this many pieces of 64 KiB have been encoded. That is 256 KiB. */
const LARGE_FROM_PIECES = 4;

export class LargeResponses {
  readonly #waiting: (() => void)[] = [];
  #count = 0;

  /**
   * Returns the gate that one response must pass when it becomes large. Its `enter` acquires a permit, and its `leave` releases it. If
   * `enter` has returned a promise, `leave` must be called at the end.
   */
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
