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
 * Aborted transactions are held in memory and in every checkpoint (decision 0007). They are dropped when the log start offset passes their
 * marker, or when log compaction has removed their records.
 */
import { assert } from "../base/assert.ts";
import { AbortedTransactions, type ReadonlyAborted } from "./producers/aborted-transactions.ts";
import type { Tally } from "./state-tallies.ts";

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
  #aborted = new AbortedTransactions();
  #tally: Tally | undefined;
  /** The lowest first offset of the transactions that are open or lack a durable marker, or Infinity if there is none. */
  #firstUnstable = Number.POSITIVE_INFINITY;

  get openCount(): number {
    return this.#open.size;
  }

  get aborted(): ReadonlyAborted {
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
    this.#count(-1);
    this.#aborted.add({ producerId, firstOffset, lastOffset: markerOffset, lastStableOffset: nextOpen ?? markerOffset + 1 });
    this.#count(1);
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

  /** Drops the aborted transactions whose markers are below `offset`, because no aborted record is left there. */
  trimTo(offset: number): void {
    this.#count(-1);
    this.#aborted.trimTo(offset);
    this.#count(1);
  }

  /** Restores the state of a checkpoint, before `countIn`. `open` maps first offsets to producer ids, in any order. */
  restore(open: readonly (readonly [firstOffset: number, producerId: number])[], aborted: ReadonlyAborted): void {
    for (const [firstOffset, producerId] of [...open].sort((a, b) => a[0] - b[0])) this.begin(producerId, firstOffset);
    this.#aborted = aborted.copy();
  }

  /** Counts the aborted transactions in `tally` from now on, and no longer in the previous one. */
  countIn(tally: Tally | undefined): void {
    this.#count(-1);
    this.#tally = tally;
    this.#count(1);
  }

  #count(sign: number): void {
    this.#tally?.add(sign * this.#aborted.size, sign * this.#aborted.memoryBytes);
  }
}
