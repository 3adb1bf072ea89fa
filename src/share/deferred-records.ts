/**
 * The records of a share-partition whose delayed delivery is not due yet, by time and by offset. Nothing of them is stored: the next owner
 * reads them again.
 */

/** Keeps a snapshot of the stored state, which has a range between any two of them, near 2 MB. */
export const MAX_DEFERRED = 100_000;
/** About 60 MB. */
export const MAX_DEFERRED_OF_BROKER = 1_000_000;

export interface DeferredRecord {
  readonly offset: number;
  /** Wall time. */
  readonly dueMs: number;
}

interface Entry extends DeferredRecord {
  isTaken: boolean;
}

const NONE = Number.POSITIVE_INFINITY;

export class DeferredRecords {
  readonly #ofBroker: { count: number };
  /** A binary heap, the earliest first. */
  #byTime: Entry[] = [];
  /** From `#head` on, in rising order. The entry at the head is not taken. */
  #byOffset: Entry[] = [];
  #head = 0;

  /** `ofBroker` is shared by all share-partitions. */
  constructor(ofBroker: { count: number }) {
    this.#ofBroker = ofBroker;
  }

  get size(): number {
    return this.#byTime.length;
  }

  /** How many more may be added. */
  get room(): number {
    return Math.min(MAX_DEFERRED - this.size, MAX_DEFERRED_OF_BROKER - this.#ofBroker.count);
  }

  /** Infinity if there is none. */
  get firstOffset(): number {
    return this.#byOffset[this.#head]?.offset ?? NONE;
  }

  /** Infinity if there is none. */
  get nextDueMs(): number {
    return this.#byTime[0]?.dueMs ?? NONE;
  }

  /** Offsets must rise from call to call. */
  add(offset: number, dueMs: number): void {
    const entry = { offset, dueMs, isTaken: false };
    const heap = this.#byTime;
    let index = heap.push(entry) - 1;
    for (; index > 0 && heap[(index - 1) >> 1]!.dueMs > dueMs; index = (index - 1) >> 1) heap[index] = heap[(index - 1) >> 1]!;
    heap[index] = entry;
    this.#byOffset.push(entry);
    this.#ofBroker.count += 1;
  }

  /** The earliest. There must be one. */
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

  /** Up to `most` of those that are due by then, the earliest first. */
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

  /** Returns how many there were. */
  dropBelow(offset: number): number {
    if (this.firstOffset >= offset) return 0;
    this.#keep(offset);
    const dropped = this.size - this.#byOffset.length;
    // A sorted array is a heap.
    this.#byTime = this.#byOffset.toSorted((a, b) => a.dueMs - b.dueMs);
    this.#ofBroker.count -= dropped;
    return dropped;
  }

  #keep(fromOffset: number): void {
    this.#byOffset = this.#byOffset.filter(({ isTaken, offset }) => !isTaken && offset >= fromOffset);
    this.#head = 0;
  }
}
