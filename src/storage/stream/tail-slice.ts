/**
 * The records of a Fetch response, as a reference to recent batches in the WAL's ring buffer. The reference does not keep the batches from
 * being overwritten, so a slow client cannot block appends. `tryCopy` and `tryView` look the bytes up when the socket is ready. If they
 * were overwritten by then, `load` reads them from the WAL device or the bucket.
 */
import { assert } from "../../base/assert.ts";
import type { MemoryLease } from "../cache/memory-budget.ts";
import type { RecordsSlice } from "../types.ts";
import type { Wal } from "../wal/wal.ts";
import type { StreamLog } from "./stream-log.ts";

/** A function that fills `target` with the batches [firstOffset, nextOffset), even if they were overwritten in the WAL's memory buffer. */
export type LoadTail = (log: StreamLog, firstOffset: number, nextOffset: number, target: Uint8Array) => Promise<void>;

export interface TailSource {
  readonly wal: Wal;
  claimLoadBytes(bytes: number): Promise<MemoryLease>;
  readonly loadTail: LoadTail;
}

export class TailSlice implements RecordsSlice {
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly sizeBytes: number;
  readonly #source: TailSource;
  readonly #log: StreamLog;
  readonly #firstSequence: number;
  /**
   * A response is copied to its socket in several steps. This is the sequence number of the batch in which the last step ended and the next
   * step continues. `#cursorStart` is that batch's byte position within this slice.
   */
  #cursorSequence: number;
  #cursorStart = 0;
  #loaded: Uint8Array | undefined;
  #lease: MemoryLease | undefined;
  #isReleased = false;

  constructor(source: TailSource, log: StreamLog, firstSequence: number, firstOffset: number, nextOffset: number, sizeBytes: number) {
    this.#source = source;
    this.#log = log;
    this.#firstSequence = firstSequence;
    this.#cursorSequence = firstSequence;
    this.firstOffset = firstOffset;
    this.nextOffset = nextOffset;
    this.sizeBytes = sizeBytes;
  }

  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean {
    assert(!this.#isReleased, "a slice is not used after its release");
    assert(from >= 0 && from + length <= this.sizeBytes, "a copy stays within the slice");
    if (this.#loaded !== undefined) {
      target.set(this.#loaded.subarray(from, from + length), targetOffset);
      return true;
    }
    assert(targetOffset + length <= target.length, "a copy fits its target");
    const { wal } = this.#source;
    const end = from + length;
    for (let position = from; position < end;) {
      if (!this.#moveCursorTo(position)) return false;
      const location = this.#log.index.location(this.#cursorSequence);
      if (!wal.isInRing(location)) return false;
      const start = wal.findInRing(location) + position - this.#cursorStart;
      const bytes = Math.min(this.#cursorStart + location.length, end) - position;
      // `Buffer.copy` is used because creating a view of each batch for `Uint8Array.set` would take twice as long.
      wal.ringMemory.copy(target, targetOffset + position - from, start, start + bytes);
      position += bytes;
    }
    return true;
  }

  tryView(from: number): Uint8Array | undefined {
    assert(!this.#isReleased, "a slice is not used after its release");
    if (this.#loaded !== undefined) return this.#loaded.subarray(from);
    if (!this.#moveCursorTo(from)) return undefined;
    return this.#source.wal.tryView(this.#log.index.location(this.#cursorSequence))?.subarray(from - this.#cursorStart);
  }

  /** Moves the cursor to the batch that contains byte `position` of the slice. Returns false if that batch is no longer in the index. */
  #moveCursorTo(position: number): boolean {
    const { index } = this.#log;
    if (position < this.#cursorStart) {
      this.#cursorSequence = this.#firstSequence;
      this.#cursorStart = 0;
    }
    for (; index.holds(this.#cursorSequence); this.#cursorSequence += 1) {
      const batchEnd = this.#cursorStart + index.lengthBytes(this.#cursorSequence);
      if (position < batchEnd) return true;
      this.#cursorStart = batchEnd;
    }
    return false;
  }

  async load(): Promise<void> {
    if (this.#loaded !== undefined || this.#isReleased) return;
    const lease = await this.#source.claimLoadBytes(this.sizeBytes);
    try {
      const bytes = new Uint8Array(this.sizeBytes);
      await this.#source.loadTail(this.#log, this.firstOffset, this.nextOffset, bytes);
      if (this.#isReleased || this.#loaded !== undefined) return lease.release();
      this.#loaded = bytes;
      this.#lease = lease;
    } catch (error) {
      lease.release();
      throw error;
    }
  }

  release(): void {
    assert(!this.#isReleased, "a slice is released once");
    this.#isReleased = true;
    this.#loaded = undefined;
    this.#lease?.release();
  }
}
