/**
 * A reference-counted block of records in memory. The cache and each reader hold a reference. When the last reference is released, the
 * memory returns to a pool and is reused.
 *
 * Each reference must be released exactly once. After that, its holder must not use the block or any view of its bytes. A reference that is
 * never released corrupts nothing: the memory is then garbage-collected instead of returning to the pool.
 */
import { assert } from "../../base/assert.ts";
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { DataBlock } from "../segment/data-block.ts";

export class HeldBlock {
  readonly block: DataBlock;
  readonly #memory: Uint8Array;
  readonly #pool: BufferPool;
  #holders: number;

  /** `memory` is the buffer from `pool` that contains `block`. `holders` is the initial reference count. */
  constructor(block: DataBlock, memory: Uint8Array, pool: BufferPool, holders: number) {
    assert(holders > 0, "a block is made for somebody");
    this.block = block;
    this.#memory = memory;
    this.#pool = pool;
    this.#holders = holders;
  }

  /** The memory that this block of records occupies: its whole buffer, plus 4 bytes for the position of each batch. */
  get sizeBytes(): number {
    return this.#memory.length + 4 * this.block.batchCount;
  }

  /** Adds a reference to this block. It may be called only while at least one other reference exists. */
  retain(): this {
    assert(this.#holders > 0, "a released block is nobody's to hand on");
    this.#holders += 1;
    return this;
  }

  release(): void {
    assert(this.#holders > 0, "a block is released once by each holder");
    this.#holders -= 1;
    if (this.#holders === 0) this.#pool.give(this.#memory);
  }
}
