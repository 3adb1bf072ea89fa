/**
 * The stored delivery state of one share-partition, as ranges of offsets. Merging changes gives the same result in any order, and even if
 * some are repeated. At each offset the higher delivery count wins, and with equal counts the higher `DeliveryState`. The start offset only
 * rises.
 *
 * Invariant: the ranges are disjoint, in rising order, and none begins below the start offset.
 */
import { DeliveryState, NO_START, type StateRange } from "../../coordinator/share-state-port.ts";
import { findRangeIndex } from "../sorted-ranges.ts";

/**
 * Once a share-partition has this many stored ranges, adjacent acknowledged or archived ranges are joined even if their state or delivery
 * count differs. The joined range gets the higher values. Only delayed delivery can cause so many ranges: a record that is not due yet
 * holds back the start offset, while any number of later records finish.
 */
export const EXACT_RANGES = 10_000;

function isFinished({ state }: StateRange): boolean {
  return state === DeliveryState.ACKNOWLEDGED || state === DeliveryState.ARCHIVED;
}

function countFinished(range: StateRange): number {
  return isFinished(range) ? range.lastOffset - range.firstOffset + 1 : 0;
}

function cut({ state, deliveryCount }: StateRange, firstOffset: number, lastOffset: number): StateRange {
  return { firstOffset, lastOffset, state, deliveryCount };
}

function getWinner(left: StateRange, right: StateRange): StateRange {
  return (left.deliveryCount - right.deliveryCount || left.state - right.state) >= 0 ? left : right;
}

export class StoredRanges {
  #startOffset = NO_START;
  #finishedCount = 0;
  readonly #ranges: StateRange[] = [];

  get startOffset(): number {
    return this.#startOffset;
  }

  /** The number of acknowledged or archived offsets from the start offset on. */
  get finishedCount(): number {
    return this.#finishedCount;
  }

  get length(): number {
    return this.#ranges.length;
  }

  list(): StateRange[] {
    return this.#ranges.slice();
  }

  /** Merges stored changes into the delivery state. `ranges` may overlap, and may be in any order. */
  merge(startOffset: number, ranges: readonly StateRange[]): void {
    if (startOffset > this.#startOffset) this.#raiseStart(startOffset);
    for (const range of ranges) {
      if (range.lastOffset < this.#startOffset) continue;
      this.#mergeOne(range, Math.max(range.firstOffset, this.#startOffset));
    }
  }

  #raiseStart(startOffset: number): void {
    this.#startOffset = startOffset;
    const index = findRangeIndex(this.#ranges, startOffset);
    const first = this.#ranges[index];
    if (first !== undefined && first.firstOffset < startOffset) this.#replace(0, index + 1, [cut(first, startOffset, first.lastOffset)]);
    else if (index > 0) this.#replace(0, index, []);
  }

  /** Merges one range. The ranges that `added` overlaps or touches are rebuilt. */
  #mergeOne(added: StateRange, firstOffset: number): void {
    const from = findRangeIndex(this.#ranges, firstOffset - 1);
    const pieces: StateRange[] = [];
    let next = firstOffset;
    let to = from;
    for (; to < this.#ranges.length; to++) {
      const old = this.#ranges[to]!;
      if (old.firstOffset > added.lastOffset + 1) break;
      this.#push(pieces, old, old.firstOffset, Math.min(old.lastOffset, firstOffset - 1));
      this.#push(pieces, added, next, old.firstOffset - 1);
      this.#push(pieces, getWinner(old, added), Math.max(old.firstOffset, firstOffset), Math.min(old.lastOffset, added.lastOffset));
      this.#push(pieces, old, Math.max(old.firstOffset, added.lastOffset + 1), old.lastOffset);
      next = old.lastOffset + 1;
    }
    this.#push(pieces, added, next, added.lastOffset);
    this.#replace(from, to, pieces);
  }

  /**
   * Appends a range to `pieces`, and joins it with the previous one if possible. It must begin right after that one. An empty range is left
   * out.
   */
  #push(pieces: StateRange[], source: StateRange, firstOffset: number, lastOffset: number): void {
    if (firstOffset > lastOffset) return;
    const last = pieces.at(-1);
    const isSame = last?.state === source.state && last.deliveryCount === source.deliveryCount;
    const isJoined = last !== undefined && (isSame || (this.#ranges.length >= EXACT_RANGES && isFinished(last) && isFinished(source)));
    if (isJoined) pieces[pieces.length - 1] = cut(getWinner(last, source), last.firstOffset, lastOffset);
    else pieces.push(cut(source, firstOffset, lastOffset));
  }

  #replace(from: number, to: number, pieces: readonly StateRange[]): void {
    const ranges = this.#ranges;
    for (let index = from; index < to; index++) this.#finishedCount -= countFinished(ranges[index]!);
    for (const piece of pieces) this.#finishedCount += countFinished(piece);
    if (pieces.length <= EXACT_RANGES) ranges.splice(from, to - from, ...pieces);
    else for (const range of pieces.concat(ranges.splice(from).slice(to - from))) ranges.push(range);
  }
}
