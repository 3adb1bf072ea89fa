/**
 * The memory ring is a circular buffer of fixed size. It is both the WAL's write buffer and the cache for reads of recent records.
 * Positions are counted in blocks and only increase. Block p is stored at p modulo the capacity, so one comparison tells whether it was
 * overwritten.
 *
 * - The blocks in [tail, head) must not be overwritten, because their WAL commit is still being filled or is in flight.
 * - The blocks in [head - capacity, tail) are the read cache.
 * - The blocks of one `claim` never wrap around the end of the buffer.
 * - A view of the ring is valid only until the caller yields to the event loop. Code that copies later must call `holds` after the copy.
 *
 * The recovery scan (`wal/scan.ts`) writes to the ring first. After that, `wal/group-commit-wal.ts` is its only writer. Positions in the
 * ring are unrelated to positions on the device.
 */
import { assert } from "../../base/assert.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";

/** The byte with which a block of the ring is filled before it is reused, if the test option `poisonReused` is set. */
export const POISON_BYTE = 0xdb;

/**
 * The ring's memory is faulted in ahead of its use, in steps of this many blocks, which is one huge page. The first write to a huge page
 * waits until the kernel has cleared it, which can take milliseconds in a virtual machine.
 */
const STEP_BLOCKS = (2 * 1024 * 1024) / WAL_BLOCK_BYTES;
const AHEAD_BLOCKS = 2 * STEP_BLOCKS;

export class MemoryRing {
  readonly bytes: Buffer;
  readonly capacityBlocks: number;
  readonly #poisonReused: boolean;
  readonly #populate: ((part: Uint8Array) => void) | undefined;
  /** The position of the first block in the ring that has not been claimed for a commit yet. */
  #head = 0;
  /** The position of the oldest block in the ring that must not be overwritten yet. */
  #tail = 0;
  /**
   * The ring buffer's memory pages are faulted in ahead of their use, and this is the first block for which that has not been done. It
   * starts at 2 MiB, so that a broker that has written little faults nothing in ahead.
   */
  #populatedEnd = STEP_BLOCKS;

  /** `populate` is called once for each part of `memory`, shortly before the ring first writes there, so that it can fault the pages in. */
  constructor(memory: Uint8Array, poisonReused: boolean, populate?: (part: Uint8Array) => void) {
    assert(memory.length > 0 && memory.length % WAL_BLOCK_BYTES === 0, `ring size is not whole blocks: ${memory.length}`);
    this.bytes = Buffer.from(memory.buffer, memory.byteOffset, memory.byteLength);
    this.capacityBlocks = memory.length / WAL_BLOCK_BYTES;
    this.#poisonReused = poisonReused;
    this.#populate = populate;
  }

  get head(): number {
    return this.#head;
  }

  /** The number of blocks in the ring buffer that must not be overwritten, because their WAL commit has not been released. */
  get heldBlocks(): number {
    return this.#head - this.#tail;
  }

  /** The number of blocks from `head` to the end of the buffer. That is the most that can be claimed without wrapping around. */
  get contiguousBlocks(): number {
    return this.capacityBlocks - (this.#head % this.capacityBlocks);
  }

  /** Returns the index in `bytes` at which the block with the given ring position begins. */
  placeOf(block: number): number {
    return (block % this.capacityBlocks) * WAL_BLOCK_BYTES;
  }

  /**
   * Claims the next `blocks` blocks of the ring for a commit. The caller must have checked that they may be overwritten, and that they do
   * not wrap around the end of the buffer.
   */
  claim(blocks: number): void {
    assert(blocks <= this.contiguousBlocks, "a claim wraps the ring");
    assert(this.heldBlocks + blocks <= this.capacityBlocks, "a claim overwrites blocks that are not durable");
    if (this.#poisonReused) {
      const place = this.placeOf(this.#head);
      this.bytes.fill(POISON_BYTE, place, place + blocks * WAL_BLOCK_BYTES);
    }
    this.#head += blocks;
    if (this.#populatedEnd < this.capacityBlocks) this.#populateAhead();
  }

  #populateAhead(): void {
    const wantedEnd = Math.min(this.#head + Math.min(this.#head, AHEAD_BLOCKS), this.capacityBlocks);
    for (; this.#populatedEnd < wantedEnd; this.#populatedEnd += STEP_BLOCKS) {
      const place = this.#populatedEnd * WAL_BLOCK_BYTES;
      this.#populate?.(this.bytes.subarray(place, place + STEP_BLOCKS * WAL_BLOCK_BYTES));
    }
  }

  /** Skips the blocks up to the end of the ring's buffer, so that the next claim begins at the buffer's start. */
  skipToStart(): void {
    if (this.#head % this.capacityBlocks !== 0) this.claim(this.contiguousBlocks);
  }

  /**
   * Copies whole blocks that are already durable into the ring, as a cache for reads. Returns their position, or -1 if they are larger than
   * the ring.
   */
  keep(blocks: Uint8Array): number {
    const count = blocks.length / WAL_BLOCK_BYTES;
    if (count > this.capacityBlocks) return -1;
    if (count > this.contiguousBlocks) this.skipToStart();
    const position = this.#head;
    this.claim(count);
    this.bytes.set(blocks, this.placeOf(position));
    this.release(this.#head);
    return position;
  }

  /** Allows the ring to overwrite all blocks below the position `block`. They stay readable until that happens. */
  release(block: number): void {
    assert(block >= this.#tail && block <= this.#head, "release out of order", block, this.#tail);
    this.#tail = block;
  }

  /**
   * Returns whether the data that begins `offset` bytes after the ring position `block` is still in the ring buffer. It is false once newer
   * data has overwritten it.
   */
  holds(block: number, offset: number): boolean {
    return block + Math.floor(offset / WAL_BLOCK_BYTES) >= this.#head - this.capacityBlocks;
  }

  /**
   * Returns a view of the `length` bytes that begin `offset` bytes after the start of `block`. Returns undefined if any of them was
   * overwritten. The bytes must not wrap around the end of the ring's buffer.
   */
  tryView(block: number, offset: number, length: number): Uint8Array | undefined {
    if (!this.holds(block, offset)) return undefined;
    const place = this.placeOf(block) + offset;
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + place, length);
  }
}
