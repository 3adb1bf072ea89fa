/**
 * Detects stalled writes to the WAL's volume, which may show that the cloud throttles it. A stall is a write that takes much longer than
 * usual on this volume.
 *
 * A pause of the event loop also makes a write look slow. So a write counts only if two timers in a row find it overdue. Between two timers
 * the event loop handles I/O completions, so the write was really unfinished at the first. The timer runs only for a few seconds after a
 * slow write, so a healthy volume costs nothing.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { OPERATION_BYTES } from "./allowance.ts";

/** A write is overdue after this time, plus OVERDUE_FACTOR times the volume's usual write time, plus 1 ms for each 256 KiB of its size. */
const OVERDUE_MS = 4;
const OVERDUE_FACTOR = 3;
/** The shortest interval between two polls for overdue writes. */
const CHECK_INTERVAL_MS = 1;
/**
 * How long the timer keeps polling for stalled writes after a write becomes overdue. A write that is still unfinished by then counts as
 * hanging, and is no longer polled.
 */
const WATCH_MS = 3_000;
/**
 * The volume's usual write time is the duration of its fastest write in the current and the previous period. This is the length of one
 * period.
 */
const USUAL_PERIOD_MS = 30_000;

export interface WatchedWrite {
  readonly bytes: number;
  readonly startedMs: number;
  readonly overdueMs: number;
  /** The last time at which the periodic check for stalls found this write unfinished and overdue. */
  seenMs: number;
  /**
   * The latest time at which this write to the WAL's volume was certainly still unfinished. A timer polls slow writes, and this is the time
   * of the second to last poll. The last poll proves nothing, because the write may have finished unnoticed while the event loop was
   * blocked.
   */
  unfinishedMs: number;
}

export class StallWatch {
  readonly #clock: Clock;
  /** The writes to the WAL's volume that have not finished yet, oldest first. */
  readonly #writes: WatchedWrite[] = [];
  #usualMs = Number.POSITIVE_INFINITY;
  #period = { startMs: Number.NEGATIVE_INFINITY, fastestMs: Number.POSITIVE_INFINITY };
  #watchUntilMs = Number.NEGATIVE_INFINITY;
  /**
   * The time up to which stalls of the WAL's volume have already been counted. It keeps a stall that delays several writes at once from
   * being counted twice.
   */
  #countedUntilMs = 0;
  #timer: TimerHandle | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  begin(nowMs: number, bytes: number): WatchedWrite {
    const overdueMs = nowMs + OVERDUE_MS + OVERDUE_FACTOR * this.#usualMs + bytes / OPERATION_BYTES;
    const write = { bytes, startedMs: nowMs, overdueMs, seenMs: 0, unfinishedMs: 0 };
    this.#writes.push(write);
    if (nowMs < this.#watchUntilMs) this.#timer ??= this.#clock.schedule(overdueMs - nowMs, this.#check);
    return write;
  }

  /**
   * Records that a write to the WAL's disk has finished. Returns for how many milliseconds the disk stalled the write, or 0 if it did not.
   */
  end(nowMs: number, write: WatchedWrite): number {
    this.#writes.splice(this.#writes.indexOf(write), 1);
    if (this.#writes.length === 0) this.stopTimer();
    this.#noteDuration(nowMs, nowMs - write.startedMs);
    if (nowMs >= write.overdueMs) this.#watchUntilMs = nowMs + WATCH_MS;
    const stalledMs = write.unfinishedMs - Math.max(write.startedMs, this.#countedUntilMs);
    if (stalledMs < 2 * CHECK_INTERVAL_MS) return 0;
    this.#countedUntilMs = write.unfinishedMs;
    return stalledMs;
  }

  stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #noteDuration(nowMs: number, tookMs: number): void {
    if (nowMs - this.#period.startMs >= USUAL_PERIOD_MS) {
      this.#usualMs = this.#period.fastestMs;
      this.#period = { startMs: nowMs, fastestMs: tookMs };
    }
    this.#period.fastestMs = Math.min(this.#period.fastestMs, tookMs);
    this.#usualMs = Math.min(this.#usualMs, tookMs);
  }

  readonly #check = (): void => {
    this.#timer = undefined;
    const nowMs = this.#clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const write of this.#writes) {
      nextMs = Math.min(nextMs, write.overdueMs);
      if (nowMs < write.overdueMs) continue;
      write.unfinishedMs = write.seenMs;
      write.seenMs = nowMs;
    }
    // Polling for stalled writes stops if no write is in flight, or if one is more than 3 s overdue. Such a write is hanging and not
    // throttled, and `storage/wal/hang-watch.ts` reports it.
    if (nextMs === Number.POSITIVE_INFINITY || nowMs - nextMs > WATCH_MS) return;
    this.#timer = this.#clock.schedule(Math.max(CHECK_INTERVAL_MS, nextMs - nowMs), this.#check);
  };
}
