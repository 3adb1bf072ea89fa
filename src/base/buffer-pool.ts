/**
 * A pool of large buffers, which are reused instead of allocated. New memory costs a page fault for every 4 KiB, which takes several times
 * as long as the copy that fills it (docs/decisions/0009-the-data-path-reuses-memory.md).
 *
 * Invariants:
 * - A buffer is returned to the pool only when nobody holds a view of it.
 * - The total size of the free buffers is limited.
 * - The free buffers are released when the pool has not been used for `idleMs`, so that an idle broker needs little memory.
 *
 * A buffer that is never returned is garbage collected as usual.
 */
import { assert } from "./assert.ts";
import type { Clock } from "./clock.ts";

/** The byte that released buffers are filled with if `poisonReleased` is set, so that a view that was kept too long is noticed. */
export const POISON_BYTE = 0xdb;

export interface BufferPoolOptions {
  readonly clock: Clock;
  /** The maximum total size of the free buffers. */
  readonly retainedBytes: number;
  readonly idleMs: number;
  /** For tests. Fills each returned buffer with `POISON_BYTE`. */
  readonly poisonReleased?: boolean;
}

export class BufferPool {
  readonly #options: BufferPoolOptions;
  readonly #free: Uint8Array[] = [];
  #freeBytes = 0;
  #uses = 0;
  #isWatched = false;

  constructor(options: BufferPoolOptions) {
    this.#options = options;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /**
   * Returns a buffer of at least `minBytes`, which is not zeroed. A new buffer has `minBytes` rounded up by `roundUp`, and a reused one may
   * have up to twice that size. For example, a request for 100 KiB gets a new buffer of 112 KiB, or a reused one of 100 to 224 KiB.
   */
  take(minBytes: number): Uint8Array {
    this.#uses += 1;
    const wanted = roundUp(minBytes);
    for (let index = this.#free.length - 1; index >= 0; index--) {
      const buffer = this.#free[index] as Uint8Array;
      if (buffer.length < minBytes || buffer.length > 2 * wanted) continue;
      this.#free.splice(index, 1);
      this.#freeBytes -= buffer.length;
      return buffer;
    }
    return allocateUnfilled(wanted);
  }

  /** Returns a buffer that came from `take` to the pool. Afterwards the caller must not read or write it, or any view of it. */
  give(buffer: Uint8Array): void {
    this.#uses += 1;
    if (this.#options.poisonReleased === true) buffer.fill(POISON_BYTE);
    if (this.#freeBytes + buffer.length > this.#options.retainedBytes) {
      freeNow(buffer);
      return;
    }
    assert(!this.#free.includes(buffer), "a buffer is given back once");
    this.#free.push(buffer);
    this.#freeBytes += buffer.length;
    if (!this.#isWatched) this.#watch();
  }

  #watch(): void {
    this.#isWatched = true;
    const usesThen = this.#uses;
    this.#options.clock.schedule(this.#options.idleMs, () => {
      this.#isWatched = false;
      if (this.#uses === usesThen) this.clear();
      else if (this.#free.length > 0) this.#watch();
    });
  }

  /** Frees the buffers that are not in use. */
  clear(): void {
    for (const buffer of this.#free) freeNow(buffer);
    this.#free.length = 0;
    this.#freeBytes = 0;
  }
}

/** Rounds a size up in steps of at most a quarter, so that similar sizes share buffers. */
function roundUp(bytes: number): number {
  const step = Math.max(4096, 2 ** (Math.floor(Math.log2(Math.max(bytes, 1))) - 2));
  return Math.ceil(bytes / step) * step;
}

/**
 * Allocates uninitialized memory, for data that is written in full before it is read. It returns a plain Uint8Array, because a Buffer's
 * `slice` would not copy.
 */
export function allocateUnfilled(lengthBytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(lengthBytes).buffer);
}

/**
 * Frees an array's memory at once, without waiting for garbage collection. All views of that memory become empty. It does nothing if the
 * array covers only a part of its ArrayBuffer.
 */
export function freeNow(bytes: Uint8Array): void {
  const { buffer } = bytes;
  if (buffer instanceof ArrayBuffer && buffer.byteLength === bytes.byteLength) buffer.transfer(0);
}

/** Below this size, the garbage collector is cheaper than `freeNow`, because it frees many arrays together. */
const FREED_FROM_BYTES = 16 * 1024;

/** Calls `freeNow` for a large array. The next allocation then reuses its memory, and causes no page faults. */
export function freeIfLarge(bytes: Uint8Array): void {
  if (bytes.length >= FREED_FROM_BYTES) freeNow(bytes);
}
