/**
 * Checked blocks and indexes of segment objects in private memory, with one request at a time for the same thing. Stored bytes are charged
 * to the fetch budget until their blocks are in the cache. Blocks that are being decompressed have a part of the cache's capacity. So no
 * number of readers can hold more than budget + cache, and a request that waits for the store holds only what it asked for.
 *
 * Blocks, and the stored bytes that they are made of, lie in memory that is used again (`base/buffer-pool.ts`): who is given a block
 * releases it (`held-block.ts`). A caller's abort never ends a fetch that others share: callers stop waiting, the fetch goes on.
 */
import { assert } from "../../base/assert.ts";
import { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { BlockJobs } from "../../base/jobs.ts";
import { openBlock } from "../segment/open-block.ts";
import { type IndexSource, readTail, SHORT_TAIL_BYTES } from "../segment/read-index.ts";
import { SEGMENT_TAIL_BYTES, segmentDamaged } from "../segment/segment-format.ts";
import { type BlockEntry, SegmentIndex, type StreamEntry } from "../segment/segment-index.ts";
import { type Readiness, type StreamId, streamKey } from "../types.ts";
import { BlockCache } from "./block-cache.ts";
import { HeldBlock } from "./held-block.ts";
import { MemoryBudget } from "./memory-budget.ts";
import { SmallObjects } from "./small-objects.ts";

/** Stored bytes that one ranged GET asks for at most, unless one block alone is larger. */
export const FETCH_MAX_BYTES = 4 * 1024 * 1024;
/** Memory that lies free between uses: of stored ranges, of blocks; and how long. */
const RETAINED_RANGE_BYTES = 2 * FETCH_MAX_BYTES;
const RETAINED_BLOCK_BYTES = 16 * 1024 * 1024;
const MEMORY_IDLE_MS = 2_000;
/** Checkpoints of an object that come with one request. Where they are larger, each is read by itself. */
const CHECKPOINTS_READ_BYTES = 256 * 1024;
const CHECKPOINTS_CACHE_BYTES = 4 * CHECKPOINTS_READ_BYTES;
/** The limit for blocks that are being decompressed. */
const OPENING_MAX_BYTES = 16 * 1024 * 1024;
const SMALL_OBJECTS_MAX_BYTES = 32 * 1024 * 1024;
/** Read-ahead pauses at this number of requests in flight. The S3 client sends 192 at a time, and uploads must not queue behind reads. */
const READ_AHEAD_REQUESTS = 128;

export interface SegmentCacheOptions extends IndexSource {
  readonly jobs: BlockJobs;
  readonly clock: Clock;
  readonly capacityBytes: number;
  readonly fetchBudget: MemoryBudget;
  /** For tests and the simulator: memory that is used again is filled with poison first. */
  readonly poisonReleased?: boolean;
}

/** A block that is on its way. */
interface BlockFlight {
  readonly block: Promise<HeldBlock | undefined>;
  /** How many have been promised the block: each gets a hold of its own. */
  waiters: number;
}

/** Stored bytes of consecutive blocks. */
interface FetchedRange {
  /** Where it begins in the object. */
  readonly position: number;
  readonly bytes: Uint8Array;
  readonly release: () => void;
}

export class SegmentCache {
  readonly #options: SegmentCacheOptions;
  /** Its holders wait for nothing but a processor, so one may wait for it with a lease of the fetch budget. */
  readonly #openingBudget: MemoryBudget;
  readonly #rangeBuffers: BufferPool;
  readonly #blockBuffers: BufferPool;
  readonly #blocks: BlockCache;
  readonly #indexes: LruCache<SegmentIndex>;
  readonly #smallObjects: SmallObjects;
  readonly #blockFlights = new Map<string, BlockFlight>();
  /** All checkpoints of an object, by its key. */
  readonly #checkpoints = new LruCache<Uint8Array>(CHECKPOINTS_CACHE_BYTES);
  readonly #checkpointFlights = new Map<string, Promise<Uint8Array | undefined>>();
  readonly #indexFlights = new Map<string, Promise<SegmentIndex | undefined>>();
  #rangeRequests = 0;

  constructor(options: SegmentCacheOptions) {
    this.#options = options;
    const indexCapacity = Math.max(Math.floor(options.capacityBytes / 8), SEGMENT_TAIL_BYTES);
    this.#indexes = new LruCache(indexCapacity);
    const smallCapacity = Math.min(Math.floor(options.capacityBytes / 4), SMALL_OBJECTS_MAX_BYTES);
    this.#smallObjects = new SmallObjects(options.store, options.fetchBudget, smallCapacity);
    const openingCapacity = Math.max(Math.min(Math.floor(options.capacityBytes / 16), OPENING_MAX_BYTES), 1);
    this.#openingBudget = new MemoryBudget(openingCapacity);
    this.#blocks = new BlockCache(Math.max(options.capacityBytes - indexCapacity - smallCapacity - openingCapacity, 0));
    const pool = { clock: options.clock, idleMs: MEMORY_IDLE_MS, poisonReleased: options.poisonReleased ?? false };
    this.#rangeBuffers = new BufferPool({ ...pool, retainedBytes: RETAINED_RANGE_BYTES });
    this.#blockBuffers = new BufferPool({ ...pool, retainedBytes: RETAINED_BLOCK_BYTES });
  }

  get usedBytes(): number {
    return this.#blocks.usedBytes + this.#indexes.usedBytes + this.#checkpoints.usedBytes + this.#smallObjects.usedBytes;
  }

  /** There is room to fetch what nobody waits for yet. */
  get canReadAhead(): boolean {
    const hasMemory = this.#options.fetchBudget.usedBytes * 2 <= this.#options.fetchBudget.capacityBytes;
    return hasMemory && this.#rangeRequests + this.#indexFlights.size < READ_AHEAD_REQUESTS;
  }

  /** Raw bytes of unread blocks that the cache can keep. A block's memory is rounded up, and other readers need room too. */
  get readAheadBytes(): number {
    return Math.floor((2 * this.#blocks.keptCapacityBytes) / 3);
  }

  peekIndex(objectKey: string): SegmentIndex | undefined {
    return this.#indexes.get(objectKey);
  }
  /** A block that is at hand; the caller releases it. */
  takeBlock(objectKey: string, blockNumber: number): HeldBlock | undefined {
    return this.#blocks.get(blockKey(objectKey, blockNumber))?.retain();
  }
  /** A sequential reader has read the block to its end: it is not worth much memory, unless somebody asks for it again. */
  notePassed(objectKey: string, blockNumber: number): void {
    this.#blocks.notePassed(blockKey(objectKey, blockNumber));
  }

  /** Undefined: there is no such object. One ranged read; of a small object it brings `stream`'s blocks along. */
  getIndex(objectKey: string, stream: StreamId, objectBytes?: number): Promise<SegmentIndex | undefined> {
    const cached = this.#indexes.get(objectKey);
    if (cached !== undefined) return Promise.resolve(cached);
    return this.#singleFlight(this.#indexFlights, objectKey, () =>
      this.#fetchIndex(objectKey, stream, objectBytes ?? this.#options.ranges?.getObjectBytes?.(objectKey)),
    );
  }

  async #fetchIndex(objectKey: string, stream: StreamId, objectBytes: number | undefined): Promise<SegmentIndex | undefined> {
    // The object of one large range has a small index, and the rest of a long tail would be read for nothing.
    const isShort = this.#options.ranges?.isShared?.(objectKey) === false && (objectBytes ?? 0) > SEGMENT_TAIL_BYTES;
    const lease = await this.#options.fetchBudget.acquire(SEGMENT_TAIL_BYTES);
    try {
      const tail = await readTail(this.#options.store, objectKey, isShort ? SHORT_TAIL_BYTES : SEGMENT_TAIL_BYTES, { objectBytes });
      if (tail === undefined) return undefined;
      const index = SegmentIndex.open(objectKey, tail.bytes, tail.sizeBytes, this.#options.crc32c);
      this.#indexes.set(objectKey, index, index.sizeBytes);
      this.#adoptCheckpoints(index, tail.bytes, tail.sizeBytes - tail.bytes.length);
      if (tail.bytes.length === tail.sizeBytes) await this.#adoptBlocks(index, stream, tail.bytes);
      return index;
    } finally {
      lease.release();
    }
  }

  /** Checkpoints lie just before the index. Where they came with it, a new owner opens its partitions with one request. */
  #adoptCheckpoints({ objectKey, checkpointsPosition, position }: SegmentIndex, tail: Uint8Array, tailPosition: number): void {
    if (checkpointsPosition < tailPosition || checkpointsPosition === position) return;
    const bytes = new Uint8Array(tail.subarray(checkpointsPosition - tailPosition, position - tailPosition));
    this.#checkpoints.set(objectKey, bytes, bytes.length);
  }

  /**
   * The whole object came with its tail: keep what the asker will want next. A damaged block is found again, and named, by who reads it.
   */
  async #adoptBlocks(index: SegmentIndex, stream: StreamId, object: Uint8Array): Promise<void> {
    const entry = index.findStream(stream);
    if (entry === undefined) return;
    for (let number = entry.firstBlock; number < entry.firstBlock + entry.blockCount; number += 1) {
      const block = index.getBlock(number);
      try {
        const stored = object.subarray(block.position, block.position + block.storedBytes);
        this.#blocks.set(blockKey(index.objectKey, number), await this.#open(index, stream, block, stored));
      } catch {
        return;
      }
    }
  }

  /**
   * Block `number` of the object, for the caller to release; undefined: there is no such object any more. The same ranged GET brings the
   * blocks up to `throughNumber` of the same stream along, as far as they are not at hand.
   */
  async getBlock(index: SegmentIndex, stream: StreamId, number: number, throughNumber: number): Promise<HeldBlock | undefined> {
    const cached = this.takeBlock(index.objectKey, number);
    if (cached !== undefined) return cached;
    if (!this.#blockFlights.has(blockKey(index.objectKey, number))) this.#startFetch(index, stream, number, throughNumber);
    const flight = this.#blockFlights.get(blockKey(index.objectKey, number));
    assert(flight !== undefined, "a fetch that was started is under way");
    flight.waiters += 1;
    return flight.block;
  }

  /**
   * Asks for block `number` and those up to `throughNumber` that one GET brings along, if nobody has; returns the number after the last
   * one.
   */
  prefetchBlocks(index: SegmentIndex, stream: StreamId, number: number, throughNumber: number): number {
    return this.isNear(index.objectKey, number) ? number + 1 : this.#startFetch(index, stream, number, throughNumber);
  }

  getReadiness(objectKey: string, number: number): Readiness {
    const key = blockKey(objectKey, number);
    if (this.#blocks.has(key)) return "ready";
    return this.#blockFlights.has(key) ? "coming" : "absent";
  }

  /** At hand or on its way. */
  isNear(objectKey: string, number: number): boolean {
    return this.getReadiness(objectKey, number) !== "absent";
  }

  /** One GET for `number` and the blocks behind it up to `throughNumber`, until one that is near; returns the number after the last one. */
  #startFetch(index: SegmentIndex, stream: StreamId, number: number, throughNumber: number): number {
    const entries = [index.getBlock(number)];
    let storedBytes = entries[0]?.storedBytes ?? 0;
    for (let next = number + 1; next <= throughNumber; next += 1) {
      const entry = index.getBlock(next);
      if (storedBytes + entry.storedBytes > FETCH_MAX_BYTES || this.isNear(index.objectKey, next)) break;
      storedBytes += entry.storedBytes;
      entries.push(entry);
    }
    const whole = this.#smallObjects.tryRead(index, stream);
    const range = whole === undefined ? this.#fetchRange(index.objectKey, entries) : this.#shareRange(whole, entries);
    this.#rangeRequests += 1;
    const noteAnswer = (): void => {
      this.#rangeRequests -= 1;
    };
    range.then(noteAnswer, noteAnswer);
    const opened = entries.map((entry) => this.#startFlight(index, stream, entry, range));
    void Promise.allSettled(opened).then(() =>
      range.then(
        (fetched) => fetched?.release(),
        () => undefined,
      ),
    );
    return number + entries.length;
  }

  async #fetchRange(objectKey: string, entries: readonly BlockEntry[]): Promise<FetchedRange | undefined> {
    const start = entries[0]?.position ?? 0;
    const last = entries.at(-1);
    const end = (last?.position ?? 0) + (last?.storedBytes ?? 0);
    const lease = await this.#options.fetchBudget.acquire(end - start);
    const memory = this.#rangeBuffers.take(end - start);
    const release = (): void => {
      this.#rangeBuffers.give(memory);
      lease.release();
    };
    try {
      const bytes = await this.#options.store.get(objectKey, { start, end }, { priority: "reads", into: memory.subarray(0, end - start) });
      if (bytes !== undefined) return { position: start, bytes, release };
    } catch (error) {
      release();
      throw error;
    }
    release();
    return undefined;
  }

  async #shareRange(whole: Promise<Uint8Array | undefined>, entries: readonly BlockEntry[]): Promise<FetchedRange | undefined> {
    const bytes = await whole;
    if (bytes === undefined) return undefined;
    const lease = await this.#options.fetchBudget.acquire(entries.reduce((sum, { storedBytes }) => sum + storedBytes, 0));
    return { position: 0, bytes, release: () => lease.release() };
  }

  /** Settles once the block is in the cache, and held for each of those who wait for it. */
  #startFlight(
    index: SegmentIndex,
    stream: StreamId,
    entry: BlockEntry,
    range: Promise<FetchedRange | undefined>,
  ): Promise<HeldBlock | undefined> {
    const key = blockKey(index.objectKey, entry.number);
    const start = async (): Promise<HeldBlock | undefined> => {
      try {
        const fetched = await range;
        if (fetched === undefined) return undefined;
        const position = entry.position - fetched.position;
        const held = await this.#open(index, stream, entry, fetched.bytes.subarray(position, position + entry.storedBytes));
        for (let i = 0; i < flight.waiters; i += 1) held.retain();
        this.#blocks.set(key, held);
        return held;
      } finally {
        this.#blockFlights.delete(key);
      }
    };
    const flight: BlockFlight = { block: start(), waiters: 0 };
    this.#blockFlights.set(key, flight);
    // Read-ahead may leave a failure to nobody; who wants the block meets it again.
    flight.block.catch(() => undefined);
    return flight.block;
  }

  /** Held once, for the cache. */
  async #open(index: SegmentIndex, stream: StreamId, entry: BlockEntry, stored: Uint8Array): Promise<HeldBlock> {
    const lease = await this.#openingBudget.acquire(entry.rawBytes);
    const memory = this.#blockBuffers.take(entry.rawBytes);
    try {
      const block = await openBlock(stream, { objectKey: index.objectKey, entry, stored }, this.#options.jobs, memory);
      return new HeldBlock(block, memory, this.#blockBuffers, 1);
    } catch (error) {
      this.#blockBuffers.give(memory);
      this.#smallObjects.forget(index.objectKey);
      throw error;
    } finally {
      lease.release();
    }
  }

  /** The checkpoint of a stream that `index` names; undefined: the object is gone. */
  async readCheckpoint(index: SegmentIndex, entry: StreamEntry): Promise<Uint8Array | undefined> {
    const checkpoint = entry.checkpoint;
    if (checkpoint === undefined) return undefined;
    if (checkpoint.sizeBytes === 0) return new Uint8Array(0);
    const start = index.checkpointsPosition;
    const isSmall = index.position - start <= CHECKPOINTS_READ_BYTES;
    const range = isSmall
      ? { start, end: index.position }
      : { start: checkpoint.position, end: checkpoint.position + checkpoint.sizeBytes };
    const read = isSmall ? await this.#getCheckpoints(index.objectKey, range) : await this.#options.store.get(index.objectKey, range);
    if (read === undefined) return undefined;
    const at = checkpoint.position - range.start;
    const bytes = read.slice(at, at + checkpoint.sizeBytes);
    if (bytes.length !== checkpoint.sizeBytes || this.#options.crc32c(bytes, 0, bytes.length) !== checkpoint.crc) {
      this.#checkpoints.delete(index.objectKey);
      throw segmentDamaged(index.objectKey, `checkpoint of ${streamKey(entry.stream)}`, "wrong CRC32C");
    }
    return bytes;
  }

  /** A broker that takes over opens all partitions of an object at once: one request brings their checkpoints. */
  #getCheckpoints(objectKey: string, range: { readonly start: number; readonly end: number }): Promise<Uint8Array | undefined> {
    const cached = this.#checkpoints.get(objectKey);
    if (cached !== undefined) return Promise.resolve(cached);
    return this.#singleFlight(this.#checkpointFlights, objectKey, async () => {
      const bytes = await this.#options.store.get(objectKey, range);
      if (bytes !== undefined) this.#checkpoints.set(objectKey, bytes, bytes.length);
      return bytes;
    });
  }

  /** After a 404: nothing about the object is to be believed. */
  forget(objectKey: string): void {
    this.#indexes.delete(objectKey);
    this.#smallObjects.forget(objectKey);
    this.#checkpoints.delete(objectKey);
  }

  #singleFlight<Value>(flights: Map<string, Promise<Value>>, key: string, begin: () => Promise<Value>): Promise<Value> {
    const flying = flights.get(key);
    if (flying !== undefined) return flying;
    const flight = begin().finally(() => flights.delete(key));
    flights.set(key, flight);
    flight.catch(() => undefined);
    return flight;
  }
}

function blockKey(objectKey: string, blockNumber: number): string {
  return `${objectKey}#${blockNumber}`;
}
