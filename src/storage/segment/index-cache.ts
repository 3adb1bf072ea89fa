/** Keeps the indexes of segment objects. One index serves all partitions of its object, so work on many partitions must not read it for each. */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { SegmentIndex } from "./segment-index.ts";

/** The size of the cache for a command that reads a bucket without a broker. It has room for the indexes of 128 objects of any size. */
const COMMAND_CAPACITY_BYTES = 32 * 1024 * 1024;

export class IndexCache {
  readonly #indexes: LruCache<SegmentIndex>;
  readonly #flights = new Map<string, Promise<SegmentIndex | undefined>>();

  constructor(capacityBytes = COMMAND_CAPACITY_BYTES) {
    this.#indexes = new LruCache(capacityBytes);
  }

  get capacityBytes(): number {
    return this.#indexes.capacityBytes;
  }

  get usedBytes(): number {
    return this.#indexes.usedBytes;
  }

  /** The number of indexes that are being read. */
  get flightCount(): number {
    return this.#flights.size;
  }

  tryGet(objectKey: string): SegmentIndex | undefined {
    return this.#indexes.get(objectKey);
  }

  /** Returns the cached index, or else the result of `read`. Concurrent callers share one read. A missing object is not remembered. */
  get(objectKey: string, read: () => Promise<SegmentIndex | undefined>): Promise<SegmentIndex | undefined> {
    const cached = this.#indexes.get(objectKey);
    if (cached !== undefined) return Promise.resolve(cached);
    return this.#flights.getOrInsertComputed(objectKey, () => {
      const flight = this.#keep(objectKey, read).finally(() => this.#flights.delete(objectKey));
      // A read-ahead does not wait for its index.
      flight.catch(() => undefined);
      return flight;
    });
  }

  forget(objectKey: string): void {
    this.#indexes.delete(objectKey);
  }

  async #keep(objectKey: string, read: () => Promise<SegmentIndex | undefined>): Promise<SegmentIndex | undefined> {
    const index = await read();
    if (index !== undefined) this.#indexes.set(objectKey, index, index.sizeBytes);
    return index;
  }
}
