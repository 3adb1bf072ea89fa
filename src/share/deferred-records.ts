/**
 * The records of a share-partition whose delayed delivery is not due yet, indexed by time and by offset. They are not persisted. The next
 * leader reads them from the log again.
 */

/**
 * The most records of a share-partition that may wait for their delayed delivery. Each run of finished offsets between two waiting records
 * takes one entry in the stored state. So this limit keeps a snapshot of that state at about 2 MB.
 */
export const MAX_DEFERRED = 100_000;
/** The most records that may wait for their delayed delivery, over all share-partitions of a broker. Tracking them takes about 60 MB. */
export const MAX_DEFERRED_OF_BROKER = 1_000_000;

export interface DeferredRecord {
  readonly offset: number;
  /** The wall-clock time at which the record is due. */
  readonly dueMs: number;
}

interface Entry extends DeferredRecord {
  isTaken: boolean;
}

const NONE = Number.POSITIVE_INFINITY;

export class DeferredRecords {
  readonly #ofBroker: { count: number };
  /** The records that are not due yet, as a binary heap with the earliest due time first. */
  #byTime: Entry[] = [];
  /**
   * The records that are not due yet, in ascending order of offset, from index `#head` on. A record that has become due is only marked with
   * `isTaken`, and removed later. The record at `#head` is never a marked one.
   */
  #byOffset: Entry[] = [];
  #head = 0;

  /** `ofBroker` counts the deferred records of all share-partitions of this broker. */
  constructor(ofBroker: { count: number }) {
    this.#ofBroker = ofBroker;
  }

  get size(): number {
    return this.#byTime.length;
  }

  /** The number of records that may still be added. */
  get room(): number {
    return Math.min(MAX_DEFERRED - this.size, MAX_DEFERRED_OF_BROKER - this.#ofBroker.count);
  }

  /** The lowest deferred offset, or Infinity if there is none. */
  get firstOffset(): number {
    return this.#byOffset[this.#head]?.offset ?? NONE;
  }

  /** The earliest due time, or Infinity if there is none. */
  get nextDueMs(): number {
    return this.#byTime[0]?.dueMs ?? NONE;
  }

  /** Defers the record at `offset` until `dueMs`. Offsets must rise from call to call. */
  add(offset: number, dueMs: number): void {
    const entry = { offset, dueMs, isTaken: false };
    const heap = this.#byTime;
    let index = heap.push(entry) - 1;
    for (; index > 0 && heap[(index - 1) >> 1]!.dueMs > dueMs; index = (index - 1) >> 1) heap[index] = heap[(index - 1) >> 1]!;
    heap[index] = entry;
    this.#byOffset.push(entry);
    this.#ofBroker.count += 1;
  }

  /** Removes and returns the record that is due first. There must be one. */
  takeNext(): DeferredRecord {
    const heap = this.#byTime;
    const next = heap[0]!;
    const last = heap.pop()!;
    let index = 0;
    for (let child = 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.dueMs < heap[child]!.dueMs) child += 1;
      if (heap[child]!.dueMs >= last.dueMs) break;
      heap[index] = heap[child]!;
      index = child;
    }
    if (heap.length > 0) heap[index] = last;
    next.isTaken = true;
    this.#ofBroker.count -= 1;
    while (this.#byOffset[this.#head]?.isTaken === true) this.#head += 1;
    if (this.#byOffset.length > 2 * heap.length) this.#keep(0);
    return next;
  }

  /** Returns up to `most` records that are due by `wallMs`, the earliest first. */
  listDueBy(wallMs: number, most: number): DeferredRecord[] {
    const found: Entry[] = [];
    for (let indexes = [0], at = 0; at < indexes.length && found.length < most; at++) {
      const index = indexes[at]!;
      const entry = this.#byTime[index];
      if (entry === undefined || entry.dueMs > wallMs) continue;
      found.push(entry);
      indexes.push(2 * index + 1, 2 * index + 2);
    }
    return found.sort((a, b) => a.dueMs - b.dueMs);
  }

  /** Removes the records below `offset`, and returns their number. */
  dropBelow(offset: number): number {
    if (this.firstOffset >= offset) return 0;
    this.#keep(offset);
    const dropped = this.size - this.#byOffset.length;
    // Rebuild the heap by sorting, because a sorted array is a valid heap.
    this.#byTime = this.#byOffset.toSorted((a, b) => a.dueMs - b.dueMs);
    this.#ofBroker.count -= dropped;
    return dropped;
  }

  #keep(fromOffset: number): void {
    this.#byOffset = this.#byOffset.filter(({ isTaken, offset }) => !isTaken && offset >= fromOffset);
    this.#head = 0;
  }
}
