/**
 * Limits how many large responses are encoded at once. They share the event loop, so a hundred concurrent ones would all finish late, and
 * hold their memory until then. Further responses wait in a queue, each holding only the part that it has encoded so far. A connection has
 * at most one such response.
 *
 * A response releases its permit while one of its entries waits, for example for the bucket, and while it waits for memory. So a queued
 * response waits only for CPU time.
 */
import type { PieceGate } from "../../protocol/lists/write-lists.ts";
import { FREE_WORK_BYTES, type RequestWork } from "../work-memory.ts";

export const MAX_LARGE_RESPONSES = 4;

export class LargeResponses {
  readonly #waiting: (() => void)[] = [];
  #count = 0;

  /**
   * Returns the gate that one response must pass when it becomes large. Its `enter` acquires a permit, and its `leave` releases it. If
   * `enter` has returned a promise, `leave` must be called at the end. A response that has a permit is charged to `work`.
   */
  open(work?: RequestWork): PieceGate {
    let hasPlace = false;
    const leave = (): void => {
      if (!hasPlace) return;
      hasPlace = false;
      this.#count--;
      this.#waiting.shift()?.();
    };
    const takePlace = (): Promise<void> => {
      hasPlace = true;
      return ++this.#count <= MAX_LARGE_RESPONSES ? Promise.resolve() : new Promise((resolve) => this.#waiting.push(resolve));
    };
    const charge = (sizeBytes: number): Promise<void> | undefined => {
      const wait = work?.memory.grow(work.account, sizeBytes);
      if (wait !== undefined) leave();
      return wait?.then(takePlace);
    };
    const enter = (sizeBytes: number): Promise<void> | undefined => {
      if (sizeBytes < FREE_WORK_BYTES) return undefined;
      return hasPlace ? charge(sizeBytes) : takePlace().then(() => charge(sizeBytes));
    };
    return { enter, leave };
  }
}
