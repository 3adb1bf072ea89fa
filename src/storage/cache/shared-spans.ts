/**
 * Reads a small segment object of many partitions with one GET. After a leader change, consumers need a few kilobytes of each partition
 * from the old leader's last objects. One request for each block would be hundreds of requests for one megabyte.
 *
 * An object is read whole only when a second partition of it is requested, so a consumer of one partition never downloads the others. The
 * checksums of the blocks are not verified here.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { SegmentIndex } from "../segment/segment-index.ts";
import { type StreamId, type StreamKey, streamKey } from "../types.ts";
import type { MemoryBudget } from "./memory-budget.ts";

const OBJECT_MAX_BYTES = 8 * 1024 * 1024;
/**
 * The fewest partitions that a segment object must have to be read whole. With fewer partitions, reading each block separately takes few
 * requests anyway.
 */
const MIN_STREAMS = 8;
/** A segment object is read whole only if this many objects of its size fit into the cache. */
const MIN_OBJECTS = 2;
const REMEMBERED_OBJECTS = 256;

export class SmallObjects {
  readonly #store: ObjectStore;
  readonly #fetchBudget: MemoryBudget;
  readonly #maxBytes: number;
  /** Maps the key of a segment object to its bytes, from the start of the object up to its index. */
  readonly #objects: LruCache<Promise<Uint8Array | undefined>>;
  /**
   * Maps the key of a segment object to the first partition that was read from it. The value is null once the object has been read whole.
   * Such an object is not read whole again after it is evicted from the cache.
   */
  readonly #firstStreams = new LruCache<StreamKey | null>(REMEMBERED_OBJECTS);

  constructor(store: ObjectStore, fetchBudget: MemoryBudget, capacityBytes: number) {
    this.#store = store;
    this.#fetchBudget = fetchBudget;
    this.#maxBytes = Math.min(OBJECT_MAX_BYTES, capacityBytes / MIN_OBJECTS, fetchBudget.capacityBytes);
    this.#objects = new LruCache(capacityBytes);
  }

  get usedBytes(): number {
    return this.#objects.usedBytes;
  }

  /**
   * Returns the bytes of a whole segment object, if the object is small and more than one of its partitions is being read. Otherwise it
   * returns undefined, and the caller must fetch the blocks of `stream` itself. The promise resolves with undefined if the object no longer
   * exists.
   */
  tryRead(index: SegmentIndex, stream: StreamId): Promise<Uint8Array | undefined> | undefined {
    const { objectKey } = index;
    if (index.streamCount < MIN_STREAMS || index.position > this.#maxBytes) return undefined;
    const known = this.#objects.get(objectKey);
    if (known !== undefined) return known;
    const first = this.#firstStreams.get(objectKey);
    if (first === undefined) this.#firstStreams.set(objectKey, streamKey(stream), 1);
    if (first === undefined || first === null || first === streamKey(stream)) return undefined;
    this.#firstStreams.set(objectKey, null, 1);
    const bytes = this.#read(index);
    this.#objects.set(objectKey, bytes, index.position);
    bytes.catch(() => this.forget(objectKey));
    return bytes;
  }

  /** Drops an object from the cache. It is called if the object no longer exists, or if one of its downloaded blocks is damaged. */
  forget(objectKey: string): void {
    this.#objects.delete(objectKey);
  }

  async #read({ objectKey, position }: SegmentIndex): Promise<Uint8Array | undefined> {
    const lease = await this.#fetchBudget.acquire(position);
    try {
      return await this.#store.get(objectKey, { start: 0, end: position }, { priority: "reads" });
    } finally {
      lease.release();
    }
  }
}
