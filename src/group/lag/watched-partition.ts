/**
 * What a coordinator knows of a partition that its groups read: its last bounds, and a few earlier ends with their times. Those times say
 * when a record can have arrived, whatever the clock of its producer says.
 */
import type { Bounds, Place } from "./partition-probes.ts";

/** The partition had this end from `firstMs` to `lastMs` at least. */
interface Mark {
  readonly end: number;
  readonly firstMs: number;
  lastMs: number;
}

const MARKS_MAX = 8;

export class WatchedPartition {
  readonly place: Place;
  start = 0;
  stableEnd = 0;
  /** -1: the owner has never answered. */
  end = -1;
  /** The last measurement that has asked for it. */
  askedIn = 0;
  #answeredIn = 0;
  readonly #marks: Mark[] = [];

  constructor(place: Place) {
    this.place = place;
  }

  /** The bounds were true at some moment between `askedMs` and `nowMs`, which are wall times. Measurements can overlap. */
  note([start, stableEnd, end]: Bounds, measurement: number, askedMs: number, nowMs: number): void {
    if (measurement < this.#answeredIn) return;
    this.#answeredIn = measurement;
    const marks = this.#marks;
    if (end < this.end) marks.length = 0;
    if (end === this.end) marks.at(-1)!.lastMs = askedMs;
    else marks.push({ end, firstMs: nowMs, lastMs: askedMs });
    if (marks.length > MARKS_MAX) this.#thin(nowMs);
    this.start = start;
    this.stableEnd = stableEnd;
    this.end = end;
  }

  /** The time nearest to `timestampMs` at which the record can have arrived. A negative timestamp is none. */
  findArrival(offset: number, timestampMs: number): number {
    let earliestMs = Number.NEGATIVE_INFINITY;
    for (const { end, firstMs, lastMs } of this.#marks) {
      if (end > offset) return timestampMs < 0 ? firstMs : Math.min(Math.max(timestampMs, earliestMs), firstMs);
      earliestMs = lastMs;
    }
    return Math.max(timestampMs, earliestMs);
  }

  /** Drops the mark that leaves the smallest gap for its age. The oldest and the newest stay. */
  #thin(nowMs: number): void {
    const marks = this.#marks;
    let [best, bestShare] = [1, Number.POSITIVE_INFINITY];
    for (let at = 1; at < marks.length - 1; at++) {
      const share = (marks[at + 1]!.firstMs - marks[at - 1]!.lastMs) / (nowMs - marks[at - 1]!.lastMs + 1);
      if (share >= bestShare) continue;
      best = at;
      bestShare = share;
    }
    marks.splice(best, 1);
  }
}
