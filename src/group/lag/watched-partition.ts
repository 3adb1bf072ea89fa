/**
 * A partition's latest start and end offsets, and a few earlier end offsets with the times at which they were seen, for measuring lag.
 * Those times give the interval in which a record must have arrived, even if its producer set a wrong timestamp.
 */
import type { Bounds, Place } from "./partition-probes.ts";

/**
 * The layout of one entry of `#marks`, the history of the partition's end offsets. An entry is three numbers: an end offset (END), and the
 * first and last time at which that offset was seen. Three numbers take half the memory of an object.
 */
const [END, FIRST_MS, LAST_MS, MARK_LENGTH] = [0, 1, 2, 3];
/** The most past end offsets, each with its times, that are kept for one partition. */
const MARKS_MAX = 8;

export class WatchedPartition {
  readonly place: Place;
  /** The node id of the leader, or -1. */
  owner = -1;
  start = 0;
  stableEnd = 0;
  /** The partition's end offset, or -1 if the leader has never responded. */
  end = -1;
  /**
   * The ranges of offsets that never had records. They are remembered even after the log start offset has passed them, so that they are not
   * counted as records that were deleted unread.
   */
  gaps: Bounds[3];
  /** The sequence number of the last lag measurement that has asked for this partition's offsets. */
  askedIn = 0;
  /**
   * True if the partition's leader has not answered the last request for its offsets. The partition may have grown since, or be offline.
   */
  isSilent = false;
  #answeredIn = 0;
  readonly #marks = new Array<number>((MARKS_MAX + 1) * MARK_LENGTH).fill(Number.NEGATIVE_INFINITY);
  /** The length of the part of `#marks` that is in use. */
  #length = 0;

  constructor(place: Place) {
    this.place = place;
  }

  /**
   * Records the start and end offsets that the leader has reported. They were true at some moment between `askedMs` and `nowMs`, which are
   * wall times. Measurements can overlap, so a late result of an older one is ignored.
   */
  note(bounds: Bounds | null, measurement: number, askedMs: number, nowMs: number): void {
    if (measurement < this.#answeredIn) return;
    this.isSilent = bounds === null;
    if (bounds === null) return;
    const [start, stableEnd, end, gaps] = bounds;
    this.#answeredIn = measurement;
    const marks = this.#marks;
    if (end < this.end) this.#length = 0;
    if (end !== this.end) {
      marks[this.#length + END] = end;
      marks[this.#length + FIRST_MS] = nowMs;
      this.#length += MARK_LENGTH;
    }
    marks[this.#length - MARK_LENGTH + LAST_MS] = askedMs;
    if (this.#length === marks.length) this.#thin(nowMs);
    this.start = start;
    this.stableEnd = stableEnd;
    this.end = end;
    this.gaps = gaps ?? this.gaps;
  }

  /**
   * Returns when the record at `offset` arrived in the partition. That is its own `timestampMs`, clamped to the interval in which the end
   * offset was seen to pass `offset`. A negative timestamp means that the record has none.
   */
  findArrival(offset: number, timestampMs: number): number {
    let earliestMs = Number.NEGATIVE_INFINITY;
    const marks = this.#marks;
    for (let at = 0; at < this.#length; at += MARK_LENGTH) {
      const firstMs = marks[at + FIRST_MS]!;
      if (marks[at + END]! > offset) return timestampMs < 0 ? firstMs : Math.min(Math.max(timestampMs, earliestMs), firstMs);
      earliestMs = marks[at + LAST_MS]!;
    }
    return Math.max(timestampMs, earliestMs);
  }

  /**
   * Drops one entry from the history of end offsets, but never the oldest or the newest. Dropping an entry leaves a time gap between its
   * neighbours. The entry with the smallest ratio of that gap to its age is chosen.
   */
  #thin(nowMs: number): void {
    const marks = this.#marks;
    let [best, bestShare] = [MARK_LENGTH, Number.POSITIVE_INFINITY];
    for (let at = MARK_LENGTH; at < this.#length - MARK_LENGTH; at += MARK_LENGTH) {
      const beforeMs = marks[at - MARK_LENGTH + LAST_MS]!;
      const share = (marks[at + MARK_LENGTH + FIRST_MS]! - beforeMs) / (nowMs - beforeMs + 1);
      if (share >= bestShare) continue;
      best = at;
      bestShare = share;
    }
    for (let at = best + MARK_LENGTH; at < this.#length; at++) marks[at - MARK_LENGTH] = marks[at]!;
    this.#length -= MARK_LENGTH;
  }
}
