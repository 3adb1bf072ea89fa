/**
 * The leader-epoch chain of a partition (KIP-101, KIP-279): which epoch begins at which offset. Epochs and offsets both rise. Answers
 * OffsetForLeaderEpoch, the divergence check of Fetch and the epoch of an offset for ListOffsets.
 */
import { assert } from "../base/assert.ts";
import type { Tally } from "./state-tallies.ts";

export interface LeaderEpochStart {
  readonly epoch: number;
  readonly startOffset: number;
}

export interface EpochEnd {
  readonly epoch: number;
  readonly endOffset: number;
}

/** The memory of an entry, with its place in the list. */
const ENTRY_BYTES = 48;

export class LeaderEpochs {
  #entries: LeaderEpochStart[] = [];
  #tally: Tally | undefined;

  /** Counts the entries in `tally` from now on, and no longer in the previous one. */
  countIn(tally: Tally | undefined): void {
    this.#count(-this.#entries.length);
    this.#tally = tally;
    this.#count(this.#entries.length);
  }

  #count(entries: number): void {
    this.#tally?.add(entries, entries * ENTRY_BYTES);
  }

  get entries(): readonly LeaderEpochStart[] {
    return this.#entries;
  }

  get latest(): number | undefined {
    return this.#entries.at(-1)?.epoch;
  }

  /** Notes that `epoch` begins at `startOffset`, unless it is already known. An epoch without batches is replaced by the next one. */
  assign(epoch: number, startOffset: number): void {
    const last = this.#entries.at(-1);
    if (last !== undefined) {
      assert(epoch >= last.epoch, `leader epoch fell from ${last.epoch} to ${epoch}`);
      if (epoch === last.epoch) return;
      assert(startOffset >= last.startOffset, `leader epoch ${epoch} begins at ${startOffset}, below epoch ${last.epoch}`);
    }
    if (last?.startOffset === startOffset) this.#entries.pop();
    else this.#count(1);
    this.#entries.push({ epoch, startOffset });
  }

  /** Notes the epoch of a stored batch. A copied batch may have no epoch or an older one, and may begin below the log start offset. */
  noteBatch(epoch: number, baseOffset: number): void {
    const last = this.#entries.at(-1);
    if (epoch > (last?.epoch ?? -1)) this.assign(epoch, Math.max(baseOffset, last?.startOffset ?? 0));
  }

  /** Drops the epochs below `logStartOffset`. The epoch that contains that offset now begins there. */
  trimTo(logStartOffset: number): void {
    const first = this.#entries.findLastIndex((entry) => entry.startOffset <= logStartOffset);
    if (first < 0) return;
    const containing = this.#entries[first];
    if (containing === undefined) return;
    this.#entries = [{ epoch: containing.epoch, startOffset: logStartOffset }, ...this.#entries.slice(first + 1)];
    this.#count(-first);
  }

  epochOf(offset: number): number | undefined {
    return this.#entries.findLast((entry) => entry.startOffset <= offset)?.epoch;
  }

  /**
   * Returns the largest epoch not above `requested`, and its end offset. The latest epoch ends at `logEndOffset`. Returns undefined if the
   * epoch is unknown (LeaderEpochFileCache.endOffsetFor).
   */
  endOf(requested: number, logEndOffset: number): EpochEnd | undefined {
    if (requested === -1) return undefined;
    if (this.latest === requested) return { epoch: requested, endOffset: logEndOffset };
    const higherIndex = this.#entries.findIndex((entry) => entry.epoch > requested);
    const higher = this.#entries[higherIndex];
    if (higher === undefined) return undefined;
    const floor = this.#entries[higherIndex - 1];
    return { epoch: floor?.epoch ?? requested, endOffset: higher.startOffset };
  }
}
