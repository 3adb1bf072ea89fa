/**
 * Reads the blocks and indexes of segment objects from the bucket, verifies them, and caches them in memory. Concurrent readers of the same
 * block or index share one request, and so do the readers of small blocks that lie side by side (`shared-spans.ts`).
 *
 * Downloaded bytes count against `fetchBudget` until their blocks are in the cache. Blocks that are being decompressed count against a
 * reserved part of the cache's capacity. So memory use stays within the budget plus the cache, however many readers there are. A request
 * that waits for the bucket holds only the memory for the bytes that it asked for.
 *
 * Blocks and downloaded bytes are in pooled memory (`base/buffer-pool.ts`), so a caller must release each block that it receives
 * (`held-block.ts`). If a caller aborts, it only stops waiting. The request continues, because other callers may share it.
 */
import { assert } from "../../base/assert.ts";
import { allocateUnfilled, BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import type { BlockJobs } from "../../base/jobs.ts";
import { checksumInSteps } from "../../base/pieced-bytes.ts";
import { runSteps } from "../../base/work/steps.ts";
import { IndexCache } from "../segment/index-cache.ts";
import { openBlock } from "../segment/open-block.ts";
import { type IndexSource, readTail, SHORT_TAIL_BYTES } from "../segment/read-index.ts";
import { POOLED_FROM_BYTES } from "../segment/repack-block.ts";
import { SEGMENT_TAIL_BYTES, segmentDamaged } from "../segment/segment-format.ts";
import { type BlockEntry, SegmentIndex, type StreamEntry } from "../segment/segment-index.ts";
import { type Readiness, type StreamId, streamKey } from "../types.ts";
import { BlockCache } from "./block-cache.ts";
import { HeldBlock } from "./held-block.ts";
import { MemoryBudget } from "./memory-budget.ts";
import { type BytePlace, type CountRead, SharedSpans } from "./shared-spans.ts";

/** The most bytes that one ranged GET requests. A single block that is larger is still fetched with one GET. */
export const FETCH_MAX_BYTES = 4 * 1024 * 1024;
/**
 * The most unused memory that the pool of download buffers keeps for reuse. RETAINED_BLOCK_BYTES is the same limit for the pool of
 * decompressed blocks. Both pools free their memory after MEMORY_IDLE_MS without use.
 */
const RETAINED_RANGE_BYTES = 2 * FETCH_MAX_BYTES;
const RETAINED_BLOCK_BYTES = 16 * 1024 * 1024;
const MEMORY_IDLE_MS = 2_000;
/** The most memory for record blocks that are being decompressed at the same time. */
const OPENING_MAX_BYTES = 16 * 1024 * 1024;
const SPANS_MAX_BYTES = 32 * 1024 * 1024;
/**
 * Read-ahead pauses while this many GET requests are in flight. The S3 client sends at most 192 requests at a time, and uploads must not
 * queue behind reads.
 */
const READ_AHEAD_REQUESTS = 128;

export interface SegmentCacheOptions extends IndexSource {
  readonly jobs: BlockJobs;
  readonly clock: Clock;
  readonly capacityBytes: number;
  readonly fetchBudget: MemoryBudget;
  /**
   * If true, pooled memory is overwritten with a marker pattern before it is reused. Tests and the simulator set this to detect a use after
   * release.
   */
  readonly poisonReleased?: boolean;
}

/** A block of records that is being downloaded or decompressed. */
interface BlockFlight {
  readonly block: Promise<HeldBlock | undefined>;
  /** The number of readers that wait for this block. Each of them gets its own reference to the block. */
  waiters: number;
}

/** The downloaded bytes of consecutive blocks of a segment object, before decompression. */
interface FetchedRange {
  readonly bytes: Uint8Array;
  readonly release: () => void;
}

export class SegmentCache {
  readonly #options: SegmentCacheOptions;
  /**
   * Limits the memory of blocks that are being decompressed. Memory from this budget is held only during CPU work, never while waiting for
   * other memory. So a caller can wait for it while holding memory of the download budget (`fetchBudget`), without the risk of a deadlock.
   */
  readonly #openingBudget: MemoryBudget;
  readonly #rangeBuffers: BufferPool;
  readonly #blockBuffers: BufferPool;
  readonly #blocks: BlockCache;
  readonly #indexes: IndexCache;
  /** Log compaction reads through these too. */
  readonly spans: SharedSpans;
  readonly #blockFlights = new Map<string, BlockFlight>();
  #rangeRequests = 0;

  constructor(options: SegmentCacheOptions) {
    this.#options = options;
    const indexCapacity = Math.max(Math.floor((3 * options.capacityBytes) / 16), SEGMENT_TAIL_BYTES);
    this.#indexes = new IndexCache(indexCapacity);
    const spanCapacity = Math.min(Math.floor((3 * options.capacityBytes) / 16), SPANS_MAX_BYTES);
    this.spans = new SharedSpans(options.store, options.fetchBudget, spanCapacity);
    const openingCapacity = Math.max(Math.min(Math.floor(options.capacityBytes / 16), OPENING_MAX_BYTES), 1);
    this.#openingBudget = new MemoryBudget(openingCapacity);
    this.#blocks = new BlockCache(Math.max(options.capacityBytes - indexCapacity - spanCapacity - openingCapacity, 0));
    const pool = { clock: options.clock, idleMs: MEMORY_IDLE_MS, poisonReleased: options.poisonReleased ?? false };
    this.#rangeBuffers = new BufferPool({ ...pool, retainedBytes: RETAINED_RANGE_BYTES });
    this.#blockBuffers = new BufferPool({ ...pool, retainedBytes: RETAINED_BLOCK_BYTES });
  }

  get usedBytes(): number {
    return this.#blocks.usedBytes + this.#indexes.usedBytes + this.spans.usedBytes;
  }

  get indexCapacityBytes(): number {
    return this.#indexes.capacityBytes;
  }

  /**
   * Whether blocks may be prefetched now. That is so while at most half of the memory for downloads is in use, and fewer than
   * READ_AHEAD_REQUESTS requests are in flight.
   */
  get canReadAhead(): boolean {
    const hasMemory = this.#options.fetchBudget.usedBytes * 2 <= this.#options.fetchBudget.capacityBytes;
    return hasMemory && this.#rangeRequests + this.#indexes.flightCount < READ_AHEAD_REQUESTS;
  }

  /**
   * How many bytes of prefetched blocks the cache can keep. This is only two thirds of its capacity, because the memory of a large block
   * is rounded up, and because other readers need space too.
   */
  get readAheadBytes(): number {
    return Math.floor((2 * this.#blocks.keptCapacityBytes) / 3);
  }

  peekIndex(objectKey: string): SegmentIndex | undefined {
    return this.#indexes.tryGet(objectKey);
  }
  /** Returns a block if it is in the cache, and otherwise undefined. The caller must release the block. */
  takeBlock(objectKey: string, blockNumber: number): HeldBlock | undefined {
    return this.#blocks.get(blockKey(objectKey, blockNumber))?.retain();
  }
  /** Notes that a sequential consumer has read the block to its end. The cache evicts it early, unless somebody requests it again. */
  notePassed(objectKey: string, blockNumber: number): void {
    this.#blocks.notePassed(blockKey(objectKey, blockNumber));
  }

  /**
   * Returns the index of a segment object, or undefined if the object does not exist. On a cache miss, the end of the object is fetched
   * with a ranged GET. If that returns the whole of a small object, the blocks of the partition `stream` are cached too.
   */
  getIndex(objectKey: string, stream: StreamId, objectBytes?: number, countRead?: CountRead): Promise<SegmentIndex | undefined> {
    return this.#indexes.get(objectKey, () =>
      this.#fetchIndex(objectKey, stream, objectBytes ?? this.#options.ranges?.getObjectBytes?.(objectKey), countRead),
    );
  }

  async #fetchIndex(objectKey: string, stream: StreamId, objectBytes?: number, countRead?: CountRead): Promise<SegmentIndex | undefined> {
    // A large object with the records of only one partition has a small index. So fewer bytes are fetched from its end than usual, because
    // the rest would be wasted.
    const isShort = this.#options.ranges?.isShared?.(objectKey) === false && (objectBytes ?? 0) > SEGMENT_TAIL_BYTES;
    const lease = await this.#options.fetchBudget.acquire(SEGMENT_TAIL_BYTES);
    try {
      const tail = await readTail(this.#options.store, objectKey, isShort ? SHORT_TAIL_BYTES : SEGMENT_TAIL_BYTES, { objectBytes });
      if (tail === undefined) return undefined;
      countRead?.(tail.bytes.length);
      const index = SegmentIndex.open(objectKey, tail.bytes, tail.sizeBytes, this.#options.crc32c);
      this.spans.adopt(index, tail.bytes);
      if (tail.bytes.length === tail.sizeBytes) await this.#adoptBlocks(index, stream, tail.bytes);
      return index;
    } finally {
      lease.release();
    }
  }

  /**
   * Caches the blocks of the partition `stream` after a request for an object's index has returned the whole object. The reader will need
   * them next. A damaged block is ignored here, because the reader that needs it fetches it again and reports the error.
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
   * Returns the block with the given `number` of a segment object, or undefined if the object no longer exists. The caller must release the
   * block. On a cache miss, the same ranged GET also fetches the partition's following blocks up to `throughNumber`. It stops before a
   * block that is already cached or being fetched.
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
   * Prefetches block `number` of a segment object, unless it is already cached or being fetched. The same GET fetches as many of the
   * following blocks up to `throughNumber` as fit. Returns the number of the first block that this call did not cover.
   */
  prefetchBlocks(index: SegmentIndex, stream: StreamId, number: number, throughNumber: number): number {
    return this.isNear(index.objectKey, number) ? number + 1 : this.#startFetch(index, stream, number, throughNumber);
  }

  getReadiness(objectKey: string, number: number): Readiness {
    const key = blockKey(objectKey, number);
    if (this.#blocks.has(key)) return "ready";
    return this.#blockFlights.has(key) ? "coming" : "absent";
  }

  /** Returns whether a block is in the cache or is being fetched. */
  isNear(objectKey: string, number: number): boolean {
    return this.getReadiness(objectKey, number) !== "absent";
  }

  /**
   * Starts one GET for block `number` and the following blocks up to `throughNumber`. It stops at the size limit, and before a block that
   * is cached or being fetched. Returns the number of the first block that was not requested.
   */
  #startFetch(index: SegmentIndex, stream: StreamId, number: number, throughNumber: number): number {
    const entries = [index.getBlock(number)];
    let storedBytes = entries[0]?.storedBytes ?? 0;
    for (let next = number + 1; next <= throughNumber; next += 1) {
      const entry = index.getBlock(next);
      if (storedBytes + entry.storedBytes > FETCH_MAX_BYTES || this.isNear(index.objectKey, next)) break;
      storedBytes += entry.storedBytes;
      entries.push(entry);
    }
    const place = { start: entries[0]!.position, end: placeOf(entries.at(-1)!).end };
    const shared = this.spans.tryRead(index, stream, place);
    const range = shared === undefined ? this.#fetchRange(index.objectKey, place) : this.#shareRange(shared);
    const opened = entries.map((entry) => this.#startFlight(index, stream, entry, place.start, range));
    void Promise.allSettled(opened).then(() =>
      range.then(
        (fetched) => fetched?.release(),
        () => undefined,
      ),
    );
    return number + entries.length;
  }

  async #fetchRange(objectKey: string, place: BytePlace): Promise<FetchedRange | undefined> {
    const sizeBytes = place.end - place.start;
    this.#rangeRequests += 1;
    const lease = await this.#options.fetchBudget.acquire(sizeBytes);
    const memory = sizeBytes < POOLED_FROM_BYTES ? undefined : this.#rangeBuffers.take(sizeBytes);
    const release = (): void => {
      if (memory !== undefined) this.#rangeBuffers.give(memory);
      lease.release();
    };
    let bytes: Uint8Array | undefined;
    try {
      bytes = await this.#options.store.get(objectKey, place, {
        priority: "reads",
        ...(memory && { into: memory.subarray(0, sizeBytes) }),
      });
      return bytes && { bytes, release };
    } finally {
      this.#rangeRequests -= 1;
      if (bytes === undefined) release();
    }
  }

  async #shareRange(shared: Promise<Uint8Array | undefined>): Promise<FetchedRange | undefined> {
    const bytes = await shared;
    if (bytes === undefined) return undefined;
    const lease = await this.#options.fetchBudget.acquire(bytes.length);
    return { bytes, release: () => lease.release() };
  }

  /**
   * Decompresses one block of a downloaded byte range. The promise resolves once the block is in the cache and has one reference for each
   * waiting reader.
   */
  #startFlight(
    index: SegmentIndex,
    stream: StreamId,
    entry: BlockEntry,
    rangeStart: number,
    range: Promise<FetchedRange | undefined>,
  ): Promise<HeldBlock | undefined> {
    const key = blockKey(index.objectKey, entry.number);
    const start = async (): Promise<HeldBlock | undefined> => {
      try {
        const fetched = await range;
        if (fetched === undefined) return undefined;
        const position = entry.position - rangeStart;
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
    // Nobody may be waiting for a prefetched block, so its failure must not become an unhandled rejection. A reader that needs the block
    // later requests it again, and gets the error then.
    flight.block.catch(() => undefined);
    return flight.block;
  }

  /** Verifies and decompresses a downloaded block. The result has one reference, which is meant for the cache. */
  async #open(index: SegmentIndex, stream: StreamId, entry: BlockEntry, stored: Uint8Array): Promise<HeldBlock> {
    const lease = await this.#openingBudget.acquire(entry.rawBytes);
    // The pool's smallest buffer has 4 KiB, which is ten times the block of a slow partition.
    const pool = entry.rawBytes < POOLED_FROM_BYTES ? undefined : this.#blockBuffers;
    const memory = pool?.take(entry.rawBytes) ?? allocateUnfilled(entry.rawBytes);
    try {
      const block = await openBlock(stream, { objectKey: index.objectKey, entry, stored }, this.#options.jobs, memory);
      return new HeldBlock(block, memory, pool, 1);
    } catch (error) {
      pool?.give(memory);
      this.spans.forget(index, placeOf(entry));
      throw error;
    } finally {
      lease.release();
    }
  }

  /**
   * Reads one partition's producer state checkpoint from a segment object. Returns undefined if the object has no checkpoint for the
   * partition, or no longer exists.
   */
  async readCheckpoint(index: SegmentIndex, entry: StreamEntry): Promise<Uint8Array | undefined> {
    const checkpoint = entry.checkpoint;
    if (checkpoint === undefined) return undefined;
    if (checkpoint.sizeBytes === 0) return new Uint8Array(0);
    const place = { start: checkpoint.position, end: checkpoint.position + checkpoint.sizeBytes };
    const shared = this.spans.tryRead(index, entry.stream, place);
    const bytes = await (shared?.then((view) => view && new Uint8Array(view)) ?? this.#options.store.get(index.objectKey, place));
    if (bytes === undefined) return undefined;
    const { clock, crc32c } = this.#options;
    const crc = await runSteps(clock, "reading a checkpoint", checksumInSteps(crc32c, bytes, 0, bytes.length));
    if (bytes.length !== checkpoint.sizeBytes || crc !== checkpoint.crc) {
      this.spans.forget(index, place);
      throw segmentDamaged(index.objectKey, `checkpoint of ${streamKey(entry.stream)}`, "wrong CRC32C");
    }
    return bytes;
  }

  /** Drops the cached index of a segment object. It is called after a GET has found that the object no longer exists. */
  forget(objectKey: string): void {
    this.#indexes.forget(objectKey);
  }
}

function placeOf({ position, storedBytes }: BlockEntry): BytePlace {
  return { start: position, end: position + storedBytes };
}

function blockKey(objectKey: string, blockNumber: number): string {
  return `${objectKey}#${blockNumber}`;
}
