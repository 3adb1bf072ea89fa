/** An LRU cache with a limit in bytes. It is synchronous, and knows nothing about its values. */
import { assert } from "../assert.ts";

interface Entry<Value> {
  readonly value: Value;
  readonly sizeBytes: number;
}

interface LruOptions<Value> {
  readonly maxEntries?: number;
  /** Receives each value that is evicted, replaced, deleted or too large to keep. It does not receive a value that `take` removes. */
  readonly onDropped?: (value: Value) => void;
}

export class LruCache<Value> {
  readonly capacityBytes: number;
  readonly #entries = new Map<string, Entry<Value>>();
  readonly #onDropped: ((value: Value) => void) | undefined;
  readonly #maxEntries: number;
  #used = 0;

  constructor(capacityBytes: number, { maxEntries = Number.POSITIVE_INFINITY, onDropped }: LruOptions<Value> = {}) {
    this.#maxEntries = maxEntries;
    this.capacityBytes = capacityBytes;
    this.#onDropped = onDropped;
  }

  get usedBytes(): number {
    return this.#used;
  }
  get size(): number {
    return this.#entries.size;
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  /** Returns the value without marking it as recently used. */
  peek(key: string): Value | undefined {
    return this.#entries.get(key)?.value;
  }

  get(key: string): Value | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.value;
  }

  /** A value larger than the whole cache is not kept. */
  set(key: string, value: Value, sizeBytes: number): void {
    assert(sizeBytes >= 0, "a size is not negative");
    this.delete(key);
    if (sizeBytes > this.capacityBytes) {
      this.#onDropped?.(value);
      return;
    }
    this.#entries.set(key, { value, sizeBytes });
    this.#used += sizeBytes;
    for (const [oldest] of this.#entries) {
      if (this.#used <= this.capacityBytes && this.#entries.size <= this.#maxEntries) break;
      this.delete(oldest);
    }
  }

  /** Removes the value from the cache and returns it, without calling `onDropped`. */
  take(key: string): Value | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#used -= entry.sizeBytes;
    return entry.value;
  }

  delete(key: string): void {
    const value = this.take(key);
    if (value !== undefined) this.#onDropped?.(value);
  }

  clear(): void {
    for (const key of [...this.#entries.keys()]) this.delete(key);
  }
}
