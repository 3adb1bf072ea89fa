/**
 * The in-memory index of where a partition's recent batches lie in the WAL. It is a circular buffer of numbers, so the garbage collector
 * sees no object for each batch. The buffer consists of pages, so it grows without a copy and without the page faults of a new array.
 *
 * A batch is named by its *sequence*, which counts up from 0 and is never reused. So a stale reference is noticed. Its *slot* in the buffer
 * is its sequence modulo the capacity.
 *
 * Invariant: batches ascend without gaps (the next base is the last one's lastOffset + 1).
 */
import { assert, assertSafe } from "../../base/assert.ts";
import type { Lsn, WalLocation } from "../types.ts";

/** The number of batches for which a new index has space. */
const INITIAL_CAPACITY = 8;

/** The positions of the fields in a batch's row of the index. A batch's base offset follows from the row before it. */
const LAST_OFFSET = 0;
const MAX_TIMESTAMP = 1;
const LSN = 2;
const RING_BLOCK = 3;
const WAL_OFFSET = 4;
const LENGTH = 5;
const ROW = 6;
/** The memory that the index takes for each batch. */
export const ROW_BYTES = ROW * Float64Array.BYTES_PER_ELEMENT;

/**
 * The index is stored in pages of 2^5 rows. The runtime would round a page of twice that size up by a third. An index with a lower capacity
 * has one shorter page.
 */
const PAGE_SHIFT = 5;
const PAGE_ROWS = 1 << PAGE_SHIFT;

const pageOf = (slot: number): number => slot >> PAGE_SHIFT;
/** Returns the array index at which a batch's row begins within its page. `slot` is the batch's position in the circular buffer. */
const rowOf = (slot: number): number => (slot & (PAGE_ROWS - 1)) * ROW;

export class BatchIndex {
  /** The pages that store the rows of the index. A page is allocated when it is first used, and dropped with its last row. */
  #pages: (Float64Array | undefined)[] = [undefined];
  #mask = INITIAL_CAPACITY - 1;
  #head = 0;
  #end = 0;
  /** The base offset of the oldest batch. */
  #headOffset = 0;
  /** The last offset of the last batch, plus one. */
  #nextOffset = 0;

  /**
   * The sequence number of the oldest batch in the index. The index numbers a partition's batches from 0, in the order of their appends.
   */
  get headSequence(): number {
    return this.#head;
  }
  /** The sequence number that the next appended batch will get in this index. */
  get endSequence(): number {
    return this.#end;
  }

  push(baseOffset: number, lastOffset: number, maxTimestampMs: number, location: WalLocation): void {
    if (this.#end - this.#head === this.#capacity) this.#resize(this.#capacity * 2);
    assert(this.#end === this.#head || baseOffset === this.#nextOffset, "batches of a stream are contiguous");
    if (this.#end === this.#head) this.#headOffset = baseOffset;
    this.#nextOffset = assertSafe(lastOffset, "lastOffset") + 1;
    const rows = this.#openPage(this.#end & this.#mask);
    const row = rowOf(this.#end & this.#mask);
    rows[row + LAST_OFFSET] = lastOffset;
    rows[row + MAX_TIMESTAMP] = maxTimestampMs;
    rows[row + LSN] = location.lsn;
    rows[row + RING_BLOCK] = location.ringBlock;
    rows[row + WAL_OFFSET] = location.offset;
    rows[row + LENGTH] = location.length;
    this.#end += 1;
  }

  /** Drops the rows of the batches whose sequence number is below `sequence`. */
  trimTo(sequence: number): void {
    assert(sequence <= this.#end, "an index is trimmed to what it holds");
    if (sequence <= this.#head) return;
    this.#headOffset = this.lastOffset(sequence - 1) + 1;
    // The buffer is circular, so the newest rows may already lie in the page of the oldest ones. That page stays.
    for (let first = this.#head - (this.#head % PAGE_ROWS); first + PAGE_ROWS <= sequence; first += PAGE_ROWS) {
      if (first + this.#capacity >= this.#end && this.#capacity > PAGE_ROWS) this.#pages[pageOf(first & this.#mask)] = undefined;
    }
    this.#head = sequence;
    const count = this.#end - this.#head;
    if (this.#capacity > PAGE_ROWS && count * 4 < this.#capacity) {
      let capacity = INITIAL_CAPACITY;
      while (capacity < count * 2) capacity *= 2;
      this.#resize(capacity);
    }
  }

  get #capacity(): number {
    return this.#mask + 1;
  }

  /**
   * Changes how many batches the index can hold. Full pages are reused without a copy. Only the rows of the first and last page are copied,
   * if those pages are partly filled.
   */
  #resize(capacity: number): void {
    const [pages, mask] = [this.#pages, this.#mask];
    this.#pages = new Array(Math.ceil(capacity / PAGE_ROWS)).fill(undefined);
    this.#mask = capacity - 1;
    for (let sequence = this.#head; sequence < this.#end;) {
      const page = pages[pageOf(sequence & mask)]!;
      if (sequence % PAGE_ROWS === 0 && sequence + PAGE_ROWS <= this.#end) {
        this.#pages[pageOf(sequence & this.#mask)] = page;
        sequence += PAGE_ROWS;
        continue;
      }
      const target = this.#openPage(sequence & this.#mask);
      const [from, to] = [rowOf(sequence & mask), rowOf(sequence & this.#mask)];
      for (let field = 0; field < ROW; field++) target[to + field] = page[from + field]!;
      sequence += 1;
    }
  }

  #openPage(slot: number): Float64Array {
    this.#pages[pageOf(slot)] ??= new Float64Array(Math.min(this.#capacity, PAGE_ROWS) * ROW);
    return this.#pages[pageOf(slot)]!;
  }

  holds(sequence: number): boolean {
    return sequence >= this.#head && sequence < this.#end;
  }

  #get(sequence: number, field: number): number {
    assert(this.holds(sequence), "a batch that is asked for is in the index");
    const slot = sequence & this.#mask;
    return this.#pages[pageOf(slot)]![rowOf(slot) + field]!;
  }

  baseOffset(sequence: number): number {
    assert(this.holds(sequence), "a batch that is asked for is in the index");
    return sequence === this.#head ? this.#headOffset : this.lastOffset(sequence - 1) + 1;
  }
  lastOffset(sequence: number): number {
    return this.#get(sequence, LAST_OFFSET);
  }
  maxTimestampMs(sequence: number): number {
    return this.#get(sequence, MAX_TIMESTAMP);
  }
  /**
   * Returns the size of a batch in bytes. The index stores floating-point numbers, and `| 0` makes the JIT compiler treat the result as an
   * integer. The methods below use it for the same reason.
   */
  lengthBytes(sequence: number): number {
    return this.#get(sequence, LENGTH) | 0;
  }
  lsn(sequence: number): Lsn {
    return this.#get(sequence, LSN) as Lsn;
  }
  location(sequence: number): WalLocation {
    return {
      lsn: this.lsn(sequence),
      ringBlock: this.#get(sequence, RING_BLOCK),
      offset: this.#get(sequence, WAL_OFFSET) | 0,
      length: this.lengthBytes(sequence),
    };
  }

  /** Returns the total size of the batches from the one with the number `sequence` on. */
  sumBytes(sequence: number): number {
    let bytes = 0;
    for (let next = sequence; next < this.#end; next += 1) bytes += this.lengthBytes(next);
    return bytes;
  }

  /**
   * Returns the sequence number of the batch that contains `offset`, or else of the first batch above it. It is `endSequence` if there is
   * none.
   *
   * Most consumers read near the end of the log, whose index rows are in the CPU cache. So the search begins there, in growing steps.
   */
  find(offset: number): number {
    let low = this.#head;
    let high = this.#end;
    for (let step = 1; low < high; step *= 2) {
      const probe = Math.max(high - step, low + Math.floor((high - low) / 2));
      if (this.lastOffset(probe) >= offset) high = probe;
      else low = probe + 1;
    }
    return low;
  }
}
