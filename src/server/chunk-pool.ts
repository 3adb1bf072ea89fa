/**
 * A memory pool for the small chunks that are read from the sockets of producers and consumers. Creating a view of a chunk makes the
 * runtime allocate an ArrayBuffer for it. Garbage collection frees those one by one, and blocks the event loop meanwhile. Copying the chunk
 * into pooled memory avoids that ArrayBuffer.
 *
 * Invariant: memory is returned to the pool only when nobody uses a view of it. Memory that is never returned is garbage collected.
 */
import { assert } from "../base/assert.ts";
import { allocateUnfilled, POISON_BYTE } from "../base/buffer-pool.ts";

/**
 * The size of the largest socket read that is copied into the pool. Larger reads are rare, and the transport frees their memory at once.
 */
export const POOLED_CHUNK_BYTES = 16 * 1024;
const SMALLEST_BYTES = 128;
/** The maximum total size of the unused buffers in the pool. It is small, so those buffers are never freed. */
const RETAINED_BYTES = 1024 * 1024;

/** Returns the size class for a length. The lengths of pooled buffers are powers of two. */
const exponentOf = (lengthBytes: number): number => 32 - Math.clz32(Math.max(lengthBytes, SMALLEST_BYTES) - 1);

export class ChunkPool {
  readonly #free: readonly Uint8Array[][] = Array.from({ length: exponentOf(POOLED_CHUNK_BYTES) + 1 }, () => []);
  readonly #poisonReleased: boolean;
  #freeBytes = 0;

  /** If `poisonReleased` is true, buffers that are returned to the pool are overwritten. Tests use that to detect a use after release. */
  constructor(poisonReleased = false) {
    this.#poisonReleased = poisonReleased;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Returns a pooled buffer that begins with a copy of `chunk`. */
  copy(chunk: Uint8Array): Uint8Array {
    assert(chunk.length <= POOLED_CHUNK_BYTES, "only small chunks are pooled");
    const exponent = exponentOf(chunk.length);
    let memory = this.#free[exponent]!.pop();
    if (memory === undefined) memory = allocateUnfilled(1 << exponent);
    else this.#freeBytes -= memory.length;
    memory.set(chunk);
    return memory;
  }

  /** Returns a buffer from `copy` to the pool. */
  readonly give = (memory: Uint8Array): void => {
    if (this.#poisonReleased) memory.fill(POISON_BYTE);
    if (this.#freeBytes + memory.length > RETAINED_BYTES) return;
    this.#free[exponentOf(memory.length)]!.push(memory);
    this.#freeBytes += memory.length;
  };
}
