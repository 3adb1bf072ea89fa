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
import type { BlockEntry } from "../segment/segment-index.ts";

/** The memory of the objects that describe a cached block. It is more than the bytes of a slow partition's block. */
const OVERHEAD_BYTES = 1_024;

/** Returns the memory that a block takes. The cache and the read-ahead both count this, so that the read-ahead fits into the cache. */
export function countBlockBytes({ rawBytes, batchCount }: Pick<BlockEntry, "rawBytes" | "batchCount">): number {
  return rawBytes + 4 * batchCount + OVERHEAD_BYTES;
}

export class HeldBlock {
  readonly block: DataBlock;
  readonly #memory: Uint8Array;
  readonly #pool: BufferPool | undefined;
  #holders: number;

  /** `memory` contains `block`, and is from `pool` if there is one. `holders` is the initial reference count. */
  constructor(block: DataBlock, memory: Uint8Array, pool: BufferPool | undefined, holders: number) {
    assert(holders > 0, "a block is made for somebody");
    this.block = block;
    this.#memory = memory;
    this.#pool = pool;
    this.#holders = holders;
  }

  /** The memory that this block of records occupies: a pooled buffer may be larger than the block. */
  get sizeBytes(): number {
    return countBlockBytes({ rawBytes: this.#memory.length, batchCount: this.block.batchCount });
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
    if (this.#holders === 0) this.#pool?.give(this.#memory);
  }
}
