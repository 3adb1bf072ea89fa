/**
 * Reused memory for the small chunks of producers and consumers. The first view of a chunk from the runtime gives it an ArrayBuffer, and a collection
 * stops the event loop while it frees those one by one. A chunk that was only copied has none.
 *
 * Invariant: memory is given back only when nobody uses a view of it. Memory that is never given back is ordinary garbage.
 */
import { assert } from "../base/assert.ts";
import { allocateUnfilled, POISON_BYTE } from "../base/buffer-pool.ts";

/** Larger chunks are few, and the transport frees them at once. */
export const POOLED_CHUNK_BYTES = 16 * 1024;
const SMALLEST_BYTES = 128;
/** So little that it is never released. */
const RETAINED_BYTES = 1024 * 1024;

/** Lengths are powers of two. */
const exponentOf = (lengthBytes: number): number => 32 - Math.clz32(Math.max(lengthBytes, SMALLEST_BYTES) - 1);

export class ChunkPool {
  readonly #free: readonly Uint8Array[][] = Array.from({ length: exponentOf(POOLED_CHUNK_BYTES) + 1 }, () => []);
  readonly #poisonReleased: boolean;
  #freeBytes = 0;

  /** `poisonReleased`: for tests. */
  constructor(poisonReleased = false) {
    this.#poisonReleased = poisonReleased;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Memory that begins with a copy of `chunk`. */
  copy(chunk: Uint8Array): Uint8Array {
    assert(chunk.length <= POOLED_CHUNK_BYTES, "only small chunks are pooled");
    const exponent = exponentOf(chunk.length);
    let memory = this.#free[exponent]!.pop();
    if (memory === undefined) memory = allocateUnfilled(1 << exponent);
    else this.#freeBytes -= memory.length;
    memory.set(chunk);
    return memory;
  }

  /** `memory` came from `copy`. */
  readonly give = (memory: Uint8Array): void => {
    if (this.#poisonReleased) memory.fill(POISON_BYTE);
    if (this.#freeBytes + memory.length > RETAINED_BYTES) return;
    this.#free[exponentOf(memory.length)]!.push(memory);
    this.#freeBytes += memory.length;
  };
}
