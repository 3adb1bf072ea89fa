/**
 * The memory ring: one fixed mapping that is the WAL's write buffer and the tail-read cache. Positions are counted in blocks and only rise
 * (block p lies at p mod capacity), so that whether a position still holds its bytes is a comparison.
 *
 * Invariants: [tail, head) may not be overwritten (its write is open or in flight); [head - capacity, tail) is the read cache; the ring
 * never wraps inside a claim. Views are for the synchronous section that made them. Whoever copies later asks
 * `holds` after the copy.
 *
 * Neighbours: `wal/group-commit-wal.ts`, its only writer, and before it the recovery scan (`wal/scan.ts`). Ring positions have nothing to
 * do with places on the device.
 */
import { assert } from "../../base/assert.ts";
import { WAL_BLOCK_BYTES } from "../wal/wal-device.ts";

/** What a reused block is filled with under `poisonReused`. */
export const POISON_BYTE = 0xdb;

/** A huge page. The first write to one waits until the kernel has cleared it, which can take milliseconds in a virtual machine. */
const STEP_BLOCKS = (2 * 1024 * 1024) / WAL_BLOCK_BYTES;
const AHEAD_BLOCKS = 2 * STEP_BLOCKS;

export class MemoryRing {
  readonly bytes: Buffer;
  readonly capacityBlocks: number;
  readonly #poisonReused: boolean;
  readonly #populate: ((part: Uint8Array) => void) | undefined;
  /** First block not yet claimed. */
  #head = 0;
  /** First block whose bytes may not be overwritten yet. */
  #tail = 0;
  /** First block that `populate` has not received. The first step is left out, so that a broker that has written little stays small. */
  #populatedEnd = STEP_BLOCKS;

  /** `populate` receives each part of the memory once, shortly before the first lap reaches it. */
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

  /** Blocks that may not be overwritten now. */
  get heldBlocks(): number {
    return this.#head - this.#tail;
  }

  /** Blocks from `head` to the end of the mapping: how long a claim can become before it would wrap. */
  get contiguousBlocks(): number {
    return this.capacityBlocks - (this.#head % this.capacityBlocks);
  }

  /** Byte place of a position in `bytes`. */
  placeOf(block: number): number {
    return (block % this.capacityBlocks) * WAL_BLOCK_BYTES;
  }

  /** Takes the next `blocks`; the caller has made sure that they may be reused. They do not wrap. */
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

  /** Leaves the rest of the mapping unused, so that the next claim begins at its start. */
  skipToStart(): void {
    if (this.#head % this.capacityBlocks !== 0) this.claim(this.contiguousBlocks);
  }

  /** Takes whole blocks that are durable, for reads only. Returns their position; -1: they are longer than the ring. */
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

  /** Everything below `block` may be overwritten from now on (and is readable until it is). */
  release(block: number): void {
    assert(block >= this.#tail && block <= this.#head, "release out of order", block, this.#tail);
    this.#tail = block;
  }

  /** The bytes from `offset` on, counted from the start of `block`, are not overwritten. */
  holds(block: number, offset: number): boolean {
    return block + Math.floor(offset / WAL_BLOCK_BYTES) >= this.#head - this.capacityBlocks;
  }

  /**
   * Bytes [offset, offset + length) counted from the start of `block`; undefined when a part of them was overwritten. They must not wrap.
   */
  tryView(block: number, offset: number, length: number): Uint8Array | undefined {
    if (!this.holds(block, offset)) return undefined;
    const place = this.placeOf(block) + offset;
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + place, length);
  }
}
