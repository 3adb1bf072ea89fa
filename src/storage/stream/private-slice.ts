/**
 * The records of a Fetch response, in a buffer of their own. Until `release` is called, the buffer counts against the memory budget for
 * lagging consumers (`catch.up.memory.bytes`).
 */
import { assert } from "../../base/assert.ts";
import { freeNow } from "../../base/buffer-pool.ts";
import type { MemoryLease } from "../cache/memory-budget.ts";
import type { RecordsSlice } from "../types.ts";

export class PrivateSlice implements RecordsSlice {
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly sizeBytes: number;
  #bytes: Uint8Array | undefined;
  readonly #memory: Uint8Array;
  readonly #lease: MemoryLease | undefined;

  /** `bytes` has the records, and is a view of the buffer `memory`. The new object owns `memory`, and frees it in `release`. */
  constructor(firstOffset: number, nextOffset: number, bytes: Uint8Array, lease: MemoryLease | undefined, memory = bytes) {
    this.firstOffset = firstOffset;
    this.nextOffset = nextOffset;
    this.sizeBytes = bytes.length;
    this.#bytes = bytes;
    this.#memory = memory;
    this.#lease = lease;
  }

  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean {
    assert(this.#bytes !== undefined, "a slice is not used after its release");
    assert(from >= 0 && from + length <= this.sizeBytes, "a copy stays within the slice");
    target.set(this.#bytes.subarray(from, from + length), targetOffset);
    return true;
  }

  tryView(from: number): Uint8Array {
    assert(this.#bytes !== undefined, "a slice is not used after its release");
    return this.#bytes.subarray(from);
  }

  load(): Promise<void> {
    return Promise.resolve();
  }

  release(): void {
    assert(this.#bytes !== undefined, "a slice is released once");
    if (this.sizeBytes > 0) freeNow(this.#memory);
    this.#bytes = undefined;
    this.#lease?.release();
  }
}

const NO_BYTES = new Uint8Array(0);

export function emptySlice(offset: number): RecordsSlice {
  return new PrivateSlice(offset, offset, NO_BYTES, undefined);
}
