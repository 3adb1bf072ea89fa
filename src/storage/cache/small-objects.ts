/**
 * Reads a small segment object of many partitions with one GET. After a leader change, consumers need a few kilobytes of each partition
 * from the old leader's last objects. One request for each block would be hundreds of requests for one megabyte.
 *
 * An object is read whole when a second stream of it is wanted, so a reader of one partition never pays for the others. The bytes are not
 * checked here.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { SegmentIndex } from "../segment/segment-index.ts";
import { type StreamId, type StreamKey, streamKey } from "../types.ts";
import type { MemoryBudget } from "./memory-budget.ts";

const OBJECT_MAX_BYTES = 8 * 1024 * 1024;
/** With fewer, requests for single blocks are few too. */
const MIN_STREAMS = 8;
/** The cache has room for at least this number of the largest objects that it accepts. */
const MIN_OBJECTS = 2;
const REMEMBERED_OBJECTS = 256;

export class SmallObjects {
  readonly #store: ObjectStore;
  readonly #fetchBudget: MemoryBudget;
  readonly #maxBytes: number;
  /** All blocks of an object, from its first byte on. */
  readonly #objects: LruCache<Promise<Uint8Array | undefined>>;
  /**
   * By object key: the stream that was read first. Null: the object was read whole once, which is not repeated when it has left the cache.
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

  /** Undefined: the caller reads the blocks of `stream` by itself. Resolves with undefined when the object is gone. */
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

  /** The object is gone, or a block of it was damaged on its way. */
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
