/**
 * The in-memory index of where a partition's recent batches lie in the WAL. It is a circular buffer of numbers, so a million batches are
 * one array to the garbage collector. A batch is named by its *sequence*, which counts up from 0 and is never reused. So a stale reference
 * is noticed.
 *
 * Invariant: batches ascend without gaps (the next base is the last one's lastOffset + 1).
 */
import { assert, assertSafe } from "../../base/assert.ts";
import type { Lsn } from "../types.ts";
import type { WalLocation } from "../wal/wal.ts";

const INITIAL_CAPACITY = 8;

/** The fields of a row. Eight numbers fill one CPU cache line, so an append to one of many streams touches only one cache line. */
const BASE_OFFSET = 0;
const LAST_OFFSET = 1;
const MAX_TIMESTAMP = 2;
const LSN = 3;
const RING_BLOCK = 4;
const WAL_OFFSET = 5;
const LENGTH = 6;
const TERM = 7;
const ROW = 8;

export class BatchIndex {
  #rows = new Float64Array(INITIAL_CAPACITY * ROW);
  #mask = INITIAL_CAPACITY - 1;
  #head = 0;
  #end = 0;
  /** The last offset of the last batch, plus one. */
  #nextOffset = 0;

  /** The sequence of the oldest batch in the index. */
  get headSequence(): number {
    return this.#head;
  }
  /** The sequence that the next batch will get. */
  get endSequence(): number {
    return this.#end;
  }

  push(baseOffset: number, lastOffset: number, maxTimestampMs: number, leaderEpoch: number, location: WalLocation): void {
    if (this.#end - this.#head === this.#capacity) this.#resize(this.#capacity * 2);
    assert(this.#end === this.#head || baseOffset === this.#nextOffset, "batches of a stream are contiguous");
    this.#nextOffset = assertSafe(lastOffset, "lastOffset") + 1;
    const rows = this.#rows;
    const row = (this.#end & this.#mask) * ROW;
    rows[row + BASE_OFFSET] = baseOffset;
    rows[row + LAST_OFFSET] = lastOffset;
    rows[row + MAX_TIMESTAMP] = maxTimestampMs;
    rows[row + LSN] = location.lsn;
    rows[row + RING_BLOCK] = location.ringBlock;
    rows[row + WAL_OFFSET] = location.offset;
    rows[row + LENGTH] = location.length;
    rows[row + TERM] = leaderEpoch;
    this.#end += 1;
  }

  /** Drops the batches below `sequence`. The array shrinks when more than three quarters of its rows are empty. */
  trimTo(sequence: number): void {
    assert(sequence <= this.#end, "an index is trimmed to what it holds");
    if (sequence <= this.#head) return;
    this.#head = sequence;
    const count = this.#end - this.#head;
    if (this.#capacity > 64 && count * 4 < this.#capacity) {
      let capacity = INITIAL_CAPACITY;
      while (capacity < count * 2) capacity *= 2;
      this.#resize(capacity);
    }
  }

  get #capacity(): number {
    return this.#mask + 1;
  }

  #resize(capacity: number): void {
    const rows = new Float64Array(capacity * ROW);
    const mask = capacity - 1;
    // The rows are copied in pieces that wrap around in neither array.
    for (let sequence = this.#head; sequence < this.#end; ) {
      const [source, target] = [sequence & this.#mask, sequence & mask];
      const count = Math.min(this.#end - sequence, this.#capacity - source, capacity - target);
      rows.set(this.#rows.subarray(source * ROW, (source + count) * ROW), target * ROW);
      sequence += count;
    }
    this.#rows = rows;
    this.#mask = mask;
  }

  holds(sequence: number): boolean {
    return sequence >= this.#head && sequence < this.#end;
  }

  #get(sequence: number, field: number): number {
    assert(this.holds(sequence), "a batch that is asked for is in the index");
    return this.#rows[(sequence & this.#mask) * ROW + field]!;
  }

  baseOffset(sequence: number): number {
    return this.#get(sequence, BASE_OFFSET);
  }
  lastOffset(sequence: number): number {
    return this.#get(sequence, LAST_OFFSET);
  }
  maxTimestampMs(sequence: number): number {
    return this.#get(sequence, MAX_TIMESTAMP);
  }
  /** `| 0`, here and below, makes the compiler treat the number as an integer. */
  lengthBytes(sequence: number): number {
    return this.#get(sequence, LENGTH) | 0;
  }
  leaderEpoch(sequence: number): number {
    return this.#get(sequence, TERM) | 0;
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

  /**
   * Returns the sequence of the batch that contains `offset`, or else of the first batch above it. It is `endSequence` if there is none.
   */
  find(offset: number): number {
    let low = this.#head;
    let high = this.#end;
    while (low < high) {
      const middle = low + Math.floor((high - low) / 2);
      if (this.#rows[(middle & this.#mask) * ROW + LAST_OFFSET]! >= offset) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
