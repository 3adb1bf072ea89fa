/**
 * The LRU cache of record blocks that were read from the bucket. It has two lists. *Kept* blocks may still be needed. *Passed* blocks were
 * read to their end by a sequential consumer. The list of passed blocks is small, so that a scan reuses a few buffers and does not flush
 * the cache. A passed block that is requested again becomes a kept one.
 *
 * Blocks are reference-counted (`held-block.ts`). The cache owns one reference to each of its blocks, and releases it on eviction.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { HeldBlock } from "./held-block.ts";

/**
 * The most memory for cached blocks that a sequential consumer has already read to their end. They stay for a short while, so that another
 * consumer that follows closely can use them too.
 */
const PASSED_MAX_BYTES = 8 * 1024 * 1024;

interface CachedBlock {
  readonly held: HeldBlock;
  wasPassed: boolean;
}

export class BlockCache {
  readonly #kept: LruCache<CachedBlock>;
  readonly #passed: LruCache<CachedBlock>;

  constructor(capacityBytes: number) {
    const passedBytes = Math.min(Math.floor(capacityBytes / 4), PASSED_MAX_BYTES);
    const drop = ({ held }: CachedBlock): void => held.release();
    this.#passed = new LruCache(passedBytes, { onDropped: drop });
    this.#kept = new LruCache(capacityBytes - passedBytes, { onDropped: drop });
  }

  get usedBytes(): number {
    return this.#kept.usedBytes + this.#passed.usedBytes;
  }

  get keptCapacityBytes(): number {
    return this.#kept.capacityBytes;
  }

  has(key: string): boolean {
    return this.#kept.has(key) || this.#passed.has(key);
  }

  /**
   * Returns a cached block without raising its reference count. To use the block after an `await`, the caller must first call `retain` on
   * it. Otherwise the cache may evict the block and reuse its memory.
   */
  get(key: string): HeldBlock | undefined {
    const kept = this.#kept.get(key);
    if (kept !== undefined) return kept.held;
    const passed = this.#passed.take(key);
    if (passed === undefined) return undefined;
    // The block is in the list of blocks that a consumer has read to the end. It is needed again, so it moves back to the main list. The
    // main list may evict it at once and release its memory. In that case it must not be returned.
    const { held } = passed;
    this.#kept.set(key, passed, held.sizeBytes);
    return this.#kept.has(key) ? held : undefined;
  }

  /** Adds a block to the cache. The cache takes over one of the caller's references to `held`. */
  set(key: string, held: HeldBlock): void {
    this.#passed.delete(key);
    this.#kept.set(key, { held, wasPassed: false }, held.sizeBytes);
  }

  /** Notes that a sequential consumer has read this block to its end. The block moves to a small list from which it is soon evicted. */
  notePassed(key: string): void {
    const cached = this.#kept.peek(key);
    if (cached === undefined || cached.wasPassed) return;
    cached.wasPassed = true;
    this.#kept.take(key);
    this.#passed.set(key, cached, cached.held.sizeBytes);
  }
}
