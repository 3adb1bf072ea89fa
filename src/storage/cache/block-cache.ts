/**
 * The LRU cache of record blocks read from the bucket, in two lists. *Kept* blocks may still be wanted. *Passed* blocks were read to their
 * end by a sequential consumer. That list is small, so that a scan reuses a few buffers and does not flush the cache. A passed block that
 * is requested again becomes a kept one.
 *
 * Invariant: the cache holds each block in it once (`held-block.ts`), and releases it when it falls out.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { HeldBlock } from "./held-block.ts";

/** The limit for passed blocks: what readers that follow each other closely share. */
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

  /** The cache still owns the block. A caller must retain it before it yields to the event loop. */
  get(key: string): HeldBlock | undefined {
    const kept = this.#kept.get(key);
    if (kept !== undefined) return kept.held;
    const passed = this.#passed.take(key);
    if (passed === undefined) return undefined;
    // Handed to the caller before it can fall out again.
    const { held } = passed;
    this.#kept.set(key, passed, held.sizeBytes);
    return this.#kept.has(key) ? held : undefined;
  }

  /** Takes over one hold of `held`. */
  set(key: string, held: HeldBlock): void {
    this.#passed.delete(key);
    this.#kept.set(key, { held, wasPassed: false }, held.sizeBytes);
  }

  /** A sequential reader has gone on behind the block. */
  notePassed(key: string): void {
    const cached = this.#kept.peek(key);
    if (cached === undefined || cached.wasPassed) return;
    cached.wasPassed = true;
    this.#kept.take(key);
    this.#passed.set(key, cached, cached.held.sizeBytes);
  }
}
