/**
 * Lets the consumers of many partitions share reads of the WAL's device. Small batches of one partition lie far apart, so each costs a read
 * of its own. But the bytes between them belong to other partitions, which a group that is behind reads at about the same time.
 *
 * The device is divided into *chunks*. A chunk is read whole and cached once the small reads in it have cost about half as much as that.
 * With batches of 1 kB, a group then makes four reads for 220 batches. A consumer of one partition reads only its own batches.
 *
 * That works while the readers stay close to each other. So the WAL is also divided into *windows*, of a quarter of the cache's size. A read
 * of scattered batches ends with its window (`../stream/catch-up-reader.ts`), and a Fetch begins with the partitions in the oldest window.
 *
 * An address counts the bytes since the WAL began, so a chunk is never taken for one of a later pass over the device.
 */
import { freeNow } from "../../base/buffer-pool.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { GP3_BASELINE, OPERATION_BYTES } from "../../flow/volume/allowance.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";

/**
 * A batch belongs to the chunk in which it begins. A chunk is read with the first 16 KiB of the next one, so that its last small batch is
 * whole. Together they are one I/O operation of EBS.
 */
export const OVERLAP_BYTES = 16 * 1024;
const CHUNK_BYTES = OPERATION_BYTES - OVERLAP_BYTES;
/** A read costs a volume as much as the transfer of this many bytes, however small it is. */
const READ_COST_BYTES = GP3_BASELINE.bytes / GP3_BASELINE.operations;
const WORTH_A_CHUNK_BYTES = OPERATION_BYTES / 2;
const WINDOWS_IN_CACHE = 4;
/** The cache is emptied when nobody has used it for one to two of these intervals. */
const IDLE_MS = 10_000;

/** The bytes [startAddress, endAddress) of the WAL. */
export interface AddressRange {
  readonly startAddress: number;
  readonly endAddress: number;
}

export interface ChunkCacheOptions {
  readonly clock: Pick<Clock, "schedule">;
  readonly capacityBytes: number;
  /** The size of the device's data area. No chunk crosses its end. */
  readonly lapBytes: number;
  /** Returns the address up to which the device will not be written again in this pass. */
  readonly getDurableAddress: () => number;
  readonly read: (range: AddressRange) => Promise<Uint8Array>;
}

export interface Chunk extends AddressRange {
  /** Resolves when the chunk's read has ended. It does not reject with a Trouble. */
  readonly loaded: Promise<void>;
  /** It is undefined until the read has succeeded, and after the chunk was dropped. A view of it must not be kept across an `await`. */
  bytes: Uint8Array | undefined;
}

export class ChunkCache {
  readonly windowBlocks: number;
  readonly #options: ChunkCacheOptions;
  readonly #maxChunks: number;
  /** The cached chunks by their start address, the least recently used first. */
  readonly #chunks = new Map<number, Chunk>();
  /** What the small reads have cost in the chunks that were read most recently and are not cached. */
  readonly #costs = new Map<number, number>();
  #timer: TimerHandle | undefined;
  #isUsed = false;

  constructor(options: ChunkCacheOptions) {
    this.#options = options;
    this.#maxChunks = Math.max(Math.floor(options.capacityBytes / OPERATION_BYTES), WINDOWS_IN_CACHE);
    this.windowBlocks = (Math.floor(this.#maxChunks / WINDOWS_IN_CACHE) * CHUNK_BYTES) / WAL_BLOCK_BYTES;
  }

  /** Returns the address at which the chunk begins that `address` belongs to. */
  findStart(address: number): number {
    return address - ((address % this.#options.lapBytes) % CHUNK_BYTES);
  }

  /** Returns the chunk that has `range`, and begins to read it if that pays. Returns undefined if the caller must read the range itself. */
  find(range: AddressRange): Chunk | undefined {
    const startAddress = this.findStart(range.startAddress);
    if (range.endAddress > startAddress + OPERATION_BYTES) return undefined;
    this.#isUsed = true;
    this.#timer ??= this.#options.clock.schedule(IDLE_MS, this.#onTimer);
    const chunk = this.#chunks.get(startAddress) ?? (this.#isWorthReading(startAddress, range) ? this.#load(startAddress) : undefined);
    if (chunk === undefined || chunk.endAddress < range.endAddress) return undefined;
    this.#chunks.delete(startAddress);
    this.#chunks.set(startAddress, chunk);
    return chunk;
  }

  /** Frees a chunk's bytes. It stays listed, so a chunk with a bad block is not read again and again. */
  distrust(chunk: Chunk): void {
    if (chunk.bytes !== undefined) freeNow(chunk.bytes);
    chunk.bytes = undefined;
  }

  clear(): void {
    for (const chunk of this.#chunks.values()) this.distrust(chunk);
    this.#chunks.clear();
    this.#costs.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #isWorthReading(startAddress: number, range: AddressRange): boolean {
    const cost = (this.#costs.get(startAddress) ?? 0) + Math.max(range.endAddress - range.startAddress, READ_COST_BYTES);
    this.#costs.delete(startAddress);
    if (cost >= WORTH_A_CHUNK_BYTES) return true;
    this.#costs.set(startAddress, cost);
    if (this.#costs.size > this.#maxChunks) this.#costs.delete(this.#costs.keys().next().value!);
    return false;
  }

  #load(startAddress: number): Chunk {
    const { lapBytes, getDurableAddress, read } = this.#options;
    const lapEnd = startAddress - (startAddress % lapBytes) + lapBytes;
    const range = { startAddress, endAddress: Math.min(startAddress + OPERATION_BYTES, lapEnd, getDurableAddress()) };
    const keep = (bytes: Uint8Array): void => {
      if (this.#chunks.get(startAddress) === chunk) chunk.bytes = bytes;
      else freeNow(bytes);
    };
    const chunk: Chunk = { ...range, bytes: undefined, loaded: read(range).then(keep, ignoreTrouble) };
    this.#chunks.set(startAddress, chunk);
    if (this.#chunks.size > this.#maxChunks) {
      const oldest = this.#chunks.values().next().value!;
      this.#chunks.delete(oldest.startAddress);
      this.distrust(oldest);
    }
    return chunk;
  }

  readonly #onTimer = (): void => {
    if (this.#isUsed) this.#timer = this.#options.clock.schedule(IDLE_MS, this.#onTimer);
    else this.clear();
    this.#isUsed = false;
  };
}
