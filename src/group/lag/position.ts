/** The lag of one group in one partition. No IO. The result for an offset is cached, so a stalled group causes no reads. */
import { countRecords, subtractGaps } from "../../base/collections/offset-gaps.ts";
import type { Search } from "./partition-probes.ts";
import type { Stall } from "./stall.ts";
import type { Unread } from "./unread-record.ts";
import type { WatchedPartition } from "./watched-partition.ts";

/** Offsets that were deleted before the group had committed them. */
export interface Loss {
  readonly from: number;
  to: number;
  /** The monotonic time at which the group moved on, by committing an offset beyond the records that were deleted unread. */
  passedMs: number | undefined;
}

/** The committed offsets and lags of one group in the partitions of one topic. */
export interface WatchedTopic {
  readonly topicId: string;
  /**
   * The group's committed offset and lag in each partition of the topic, in no particular order. It is an array, because a map for each
   * topic of each group would take more memory than the entries themselves.
   */
  positions: readonly Position[];
  /** False until it is known whether the group's new members resumed from committed offsets in this topic, or began to read at its end. */
  hasBegun: boolean;
}

export class Position {
  readonly partition: WatchedPartition;
  offset = -1;
  /** The wall-clock time of the offset commit. It is undefined in a share group. */
  committedAtMs: number | undefined;
  /** The number of records above `offset` that need no further delivery. Only a share group has any. */
  finishedCount = 0;
  /** True if the offset has changed since the previous measurement. */
  hasMoved = false;
  /** How long the committed offset had been stalled before it last moved. */
  waitedMs = 0;
  /** The age of the group's oldest unread record in this partition, at the previous lag measurement. */
  formerLagMs = 0;
  /** It is set while the group's committed offset does not advance, although there is a record that its members could read. */
  stall: Stall | undefined;
  /** The monotonic time since which a record has been readable while the group's members made no progress. */
  stuckSinceMs: number | undefined;
  loss: Loss | undefined;
  /**
   * The offset from which the search for the group's first unread record continues. No unread record lies below it. Unless `#kind` is
   * "none", that record has been found, and this is its offset.
   */
  #cursor = 0;
  #kind: Unread[0] = "none";
  #arrivedMs = 0;
  /** The wall-clock time of the first commit of this offset. A commit that repeats the offset does not change it. */
  #firstCommittedAtMs: number | undefined;
  /**
   * The partition's last stable offset, and the end of its compacted part, at the time when the group's first unread record was found. If
   * either has changed since, that record may have been aborted or compacted away, so it is searched again. `#stableEnd` is undefined if
   * the record was below the last stable offset, and so cannot be aborted.
   */
  #stableEnd: number | undefined;
  #compactedEnd = 0;

  constructor(partition: WatchedPartition) {
    this.partition = partition;
  }

  /** The lag in records. It is undefined if the partition's end is not known. */
  get lag(): number | undefined {
    const { start, end, gaps } = this.partition;
    if (end < 0) return undefined;
    return subtractGaps(Math.max(0, end - Math.max(start, this.offset + this.finishedCount)), Math.max(start, this.offset), gaps);
  }

  /** Records that were deleted before the group had committed them. */
  get lostRecords(): number {
    return this.loss === undefined ? 0 : countRecords(this.loss.from, this.loss.to, this.partition.gaps);
  }

  /** The offset of the oldest unread record. */
  get next(): number | undefined {
    return this.#kind === "none" ? undefined : this.#cursor;
  }

  /**
   * True if the group has an unread record that any consumer could fetch now. It is false if an open transaction hides that record from
   * read_committed consumers, or if the partition's leader has not responded.
   */
  get isReadable(): boolean {
    const { stableEnd, end, isSilent } = this.partition;
    const isBehindTransaction = stableEnd < end && this.offset <= stableEnd && this.#cursor >= stableEnd;
    return this.#kind !== "none" && !isSilent && !isBehindTransaction;
  }

  /** Returns how long the oldest unread record has waited, or undefined if that is not known. `nowMs` is the wall-clock time. */
  getLagMs(nowMs: number): number | undefined {
    if (this.#kind !== "none") return Math.max(0, nowMs - this.#arrivedMs);
    const { end, isSilent } = this.partition;
    return end >= 0 && !isSilent && this.#cursor >= end ? 0 : undefined;
  }

  /** Returns how long the offset has stood still while a record was waiting, or 0 if that is not known. `nowMs` is the wall-clock time. */
  getStandingMs(nowMs: number): number {
    return Math.min(this.getLagMs(nowMs) ?? 0, nowMs - (this.#firstCommittedAtMs ?? 0));
  }

  /**
   * True if the lag is one record, and that record already existed when the offset was committed. The application then probably commits the
   * offset of the last record that it has read, instead of the next one.
   */
  get isLastRecordCommitted(): boolean {
    return this.lag === 1 && this.#kind === "exact" && (this.#firstCommittedAtMs ?? 0) >= this.#arrivedMs;
  }

  /**
   * Records the group's committed offset, and detects records that were deleted unread. The offset must have been read after the
   * partition's start and end offsets. `nowMs` is monotonic.
   */
  update(offset: number, canLoseRecords: boolean, nowMs: number): void {
    this.hasMoved = offset !== this.offset && this.offset >= 0;
    if (offset !== this.offset) {
      this.offset = offset;
      this.#forgetFrom(offset);
      this.#firstCommittedAtMs = this.committedAtMs;
      this.waitedMs = nowMs - (this.stall?.sinceMs ?? nowMs);
      this.stall = this.stuckSinceMs = undefined;
      if (this.loss !== undefined && offset >= this.loss.to) this.loss.passedMs ??= nowMs;
    }
    const { start, gaps } = this.partition;
    if (this.#cursor >= start) return;
    // Records that were deleted before the group read them count as lost. But a consumer that has read everything may still be one offset
    // behind, if the log ends with a transaction marker. So one deleted offset is a loss only if it is known to have been a record.
    const hadRecords = this.#kind !== "none" || countRecords(this.#cursor, start, gaps) > 1;
    if (this.loss !== undefined && this.loss.passedMs === undefined) this.loss.to = start;
    else if (hadRecords && canLoseRecords) this.loss = { from: offset, to: start, passedMs: undefined };
    this.#forgetFrom(start);
  }

  /**
   * Returns a query for the partition's leader that finds the group's first unread record and its timestamp. Returns undefined if the
   * cached result is still good. An estimated timestamp is enough if the committed offset is advancing or is below the log start offset.
   * With `isWatched`, the query always asks for the exact one. `compactedEnd` is the offset up to which the log is compacted.
   */
  planSearch(isWatched: boolean, compactedEnd: number): Search | undefined {
    const { place, start, stableEnd, end, isSilent } = this.partition;
    if (this.#cursor >= end || isSilent) return undefined;
    const isExact = isWatched || (!this.hasMoved && this.offset >= start);
    if (this.#kind === "estimate" && !isExact) return undefined;
    if (this.#kind === "exact") {
      const mayBeAborted = this.#stableEnd !== undefined && stableEnd !== this.#stableEnd;
      const mayBeCompacted = isWatched && this.#cursor < compactedEnd && compactedEnd !== this.#compactedEnd;
      if (!mayBeAborted && !mayBeCompacted) return undefined;
    }
    return [place[0], place[1], this.#cursor, end, isExact];
  }

  /** Stores the first unread record that a search has found. `compactedEnd` is the value that was passed to `planSearch`. */
  noteFound(search: Search, [kind, offset, timestampMs, stableEnd]: Unread, compactedEnd: number): void {
    if (search[2] !== this.#cursor || (kind === "estimate" && this.#kind === "exact")) return;
    this.#kind = kind;
    this.#cursor = offset;
    this.#arrivedMs = kind === "none" ? 0 : this.partition.findArrival(offset, timestampMs);
    this.#stableEnd = stableEnd;
    this.#compactedEnd = compactedEnd;
  }

  #forgetFrom(offset: number): void {
    this.#cursor = offset;
    this.#kind = "none";
  }
}
