/**
 * Tracks which transactions of a partition are undecided, and which were aborted. The last stable offset is the first offset of the
 * earliest transaction that is open, or whose marker is not durable yet. read_committed consumers see nothing at or above it, and are told
 * which of the transactions below it were aborted.
 *
 * Invariants
 * - Transactions begin at the log's end, so `#open` is in order of first offset. Markers are appended there too, so `#aborted` is in order
 *   of last offset.
 * - An ended transaction holds back the last stable offset until its marker is durable, because a crash could undo its end.
 *
 * Aborted transactions are held in memory and in every checkpoint, at 32 bytes each (decision 0007). They are dropped when the log start
 * offset passes their marker, or when log compaction has removed their records.
 */
import { assert } from "../base/assert.ts";
import { findFirstIndex } from "../base/collections/lists.ts";

export interface AbortedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** The offset of the transaction's abort marker. */
  readonly lastOffset: number;
  /**
   * The partition's last stable offset after this transaction's abort marker has become durable. A fetch that ends at or below this offset
   * contains no records of transactions that were aborted later.
   */
  readonly lastStableOffset: number;
}

interface EndedTransaction {
  readonly firstOffset: number;
  readonly markerOffset: number;
}

export class TransactionState {
  /** Maps the first offset of each open transaction to its producer id. */
  readonly #open = new Map<number, number>();
  /** Maps a transaction's first offset to the wall-clock time of its append or replay. Transactions from a checkpoint have no entry. */
  readonly #startsMs = new Map<number, number>();
  /** The ended transactions whose marker is not durable yet, in marker order. */
  #ended: EndedTransaction[] = [];
  /** The ended transactions whose marker is durable but possibly only in the WAL, in marker order. */
  readonly #notUploaded: EndedTransaction[] = [];
  #aborted: AbortedTransaction[] = [];
  /** The lowest first offset of the transactions that are open or lack a durable marker, or Infinity if there is none. */
  #firstUnstable = Number.POSITIVE_INFINITY;

  get openCount(): number {
    return this.#open.size;
  }

  get aborted(): readonly AbortedTransaction[] {
    return this.#aborted;
  }

  /** The lowest first offset of the transactions that are open, or whose marker is not durable yet. It is Infinity if there is none. */
  get firstUnstableOffset(): number {
    return this.#firstUnstable;
  }

  getStartMs(firstOffset: number): number | undefined {
    return this.#startsMs.get(firstOffset);
  }

  begin(producerId: number, firstOffset: number, nowMs?: number): void {
    if (nowMs !== undefined) this.#startsMs.set(firstOffset, nowMs);
    this.#open.set(firstOffset, producerId);
    if (firstOffset < this.#firstUnstable) this.#firstUnstable = firstOffset;
  }

  /** Ends a transaction whose marker has been appended at `markerOffset`. */
  end(producerId: number, firstOffset: number, markerOffset: number, isAbort: boolean): void {
    assert(this.#open.delete(firstOffset), `the transaction of producer ${producerId} that began at ${firstOffset} is open`);
    this.#startsMs.delete(firstOffset);
    this.#ended.push({ firstOffset, markerOffset });
    if (!isAbort) return;
    const nextOpen = this.#open.keys().next().value;
    this.#aborted.push({ producerId, firstOffset, lastOffset: markerOffset, lastStableOffset: nextOpen ?? markerOffset + 1 });
  }

  /**
   * Advances the last stable offset past transactions whose markers have become durable. Markers below `durableEndOffset` are durable, and
   * those below `committedEndOffset` are uploaded.
   */
  onDurable(durableEndOffset: number, committedEndOffset: number): void {
    let count = 0;
    while (count < this.#ended.length && (this.#ended[count] as EndedTransaction).markerOffset < durableEndOffset) count += 1;
    if (count === 0) return;
    for (const ended of this.#ended.splice(0, count)) this.#notUploaded.push(ended);
    this.#forgetUploaded(committedEndOffset);
    let first = this.#open.keys().next().value ?? Number.POSITIVE_INFINITY;
    for (const { firstOffset } of this.#ended) if (firstOffset < first) first = firstOffset;
    this.#firstUnstable = first;
  }

  /** The first offset of the earliest transaction that would be open if the WAL were lost now. Infinity when there is none. */
  findFirstWithoutUploadedMarker(committedEndOffset: number): number {
    this.#forgetUploaded(committedEndOffset);
    return this.#notUploaded.reduce((first, { firstOffset }) => Math.min(first, firstOffset), this.#firstUnstable);
  }

  #forgetUploaded(committedEndOffset: number): void {
    const kept = this.#notUploaded.findIndex(({ markerOffset }) => markerOffset >= committedEndOffset);
    if (kept !== 0) this.#notUploaded.splice(0, kept < 0 ? this.#notUploaded.length : kept);
  }

  /** Aborted transactions that may have records in [fromOffset, endOffset), in order of their markers. */
  listAborted(fromOffset: number, endOffset: number): AbortedTransaction[] {
    const found: AbortedTransaction[] = [];
    for (let index = findMarkerFrom(this.#aborted, fromOffset); index < this.#aborted.length; index++) {
      const transaction = this.#aborted[index] as AbortedTransaction;
      if (transaction.firstOffset < endOffset) found.push(transaction);
      if (transaction.lastStableOffset >= endOffset) break;
    }
    return found;
  }

  /** Drops the aborted transactions whose markers are below `offset`, because no aborted record is left there. */
  trimTo(offset: number): void {
    const gone = findMarkerFrom(this.#aborted, offset);
    if (gone > 0) this.#aborted = this.#aborted.slice(gone);
  }

  /** Restores the state of a checkpoint. `open` maps first offsets to producer ids, in any order. */
  restore(open: readonly (readonly [firstOffset: number, producerId: number])[], aborted: readonly AbortedTransaction[]): void {
    for (const [firstOffset, producerId] of [...open].sort((a, b) => a[0] - b[0])) this.begin(producerId, firstOffset);
    this.#aborted = [...aborted];
  }
}

/** Index of the first transaction whose marker lies at or above `offset`. They are in order of their markers. */
export function findMarkerFrom(aborted: readonly AbortedTransaction[], offset: number): number {
  return findFirstIndex(0, aborted.length, (index) => aborted[index]!.lastOffset >= offset);
}

/**
 * Returns a test for whether a batch belongs to an aborted transaction. A producer's transactions do not overlap, so at most one of them
 * covers an offset.
 */
export function makeAbortedSearch(aborted: readonly AbortedTransaction[]): (batch: { producerId: number; baseOffset: number }) => boolean {
  const byProducer = Map.groupBy(aborted, ({ producerId }) => producerId);
  return ({ producerId, baseOffset }) => {
    const own = byProducer.get(producerId);
    const next = own?.[findMarkerFrom(own, baseOffset)];
    return next !== undefined && next.firstOffset <= baseOffset;
  };
}
