/**
 * Detects that the WAL's cloud volume throttles writes. A stall is a write that takes much longer than usual on this volume.
 *
 * A pause of the event loop also makes a write look slow. So a write counts only if a timer finds it overdue twice, because the event loop
 * takes completions between two timers. The timer runs only for some seconds after a slow write, so a healthy volume costs nothing.
 */
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import { OPERATION_BYTES } from "./allowance.ts";

/** A write is overdue after this, plus a multiple of the usual time, plus a millisecond for each OPERATION_BYTES. */
const OVERDUE_MS = 4;
const OVERDUE_FACTOR = 3;
const LOOK_EVERY_MS = 1;
const WATCH_MS = 3_000;
/** The usual time is that of the fastest write in this period and the one before it. */
const USUAL_PERIOD_MS = 30_000;

export interface WatchedWrite {
  readonly bytes: number;
  readonly startedMs: number;
  readonly overdueMs: number;
  /** When the timer last found it overdue. */
  seenMs: number;
  /** Until then it was certainly unfinished. */
  unfinishedMs: number;
}

export class StallWatch {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #writes: WatchedWrite[] = [];
  #usualMs = Number.POSITIVE_INFINITY;
  #period = { startMs: Number.NEGATIVE_INFINITY, fastestMs: Number.POSITIVE_INFINITY };
  #watchUntilMs = Number.NEGATIVE_INFINITY;
  /** Writes that stall side by side count once. */
  #countedUntilMs = 0;
  #timer: TimerHandle | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  begin(nowMs: number, bytes: number): WatchedWrite {
    const overdueMs = nowMs + OVERDUE_MS + OVERDUE_FACTOR * this.#usualMs + bytes / OPERATION_BYTES;
    const write = { bytes, startedMs: nowMs, overdueMs, seenMs: 0, unfinishedMs: 0 };
    this.#writes.push(write);
    if (nowMs < this.#watchUntilMs) this.#timer ??= this.#clock.schedule(overdueMs - nowMs, this.#look);
    return write;
  }

  /** Returns for how long the volume has stalled, in milliseconds. 0: not at all. */
  end(nowMs: number, write: WatchedWrite): number {
    this.#writes.splice(this.#writes.indexOf(write), 1);
    this.#noteDuration(nowMs, nowMs - write.startedMs);
    if (nowMs >= write.overdueMs) this.#watchUntilMs = nowMs + WATCH_MS;
    const stalledMs = write.unfinishedMs - Math.max(write.startedMs, this.#countedUntilMs);
    if (stalledMs < 2 * LOOK_EVERY_MS) return 0;
    this.#countedUntilMs = write.unfinishedMs;
    return stalledMs;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #noteDuration(nowMs: number, tookMs: number): void {
    if (nowMs - this.#period.startMs >= USUAL_PERIOD_MS) {
      this.#usualMs = this.#period.fastestMs;
      this.#period = { startMs: nowMs, fastestMs: tookMs };
    }
    this.#period.fastestMs = Math.min(this.#period.fastestMs, tookMs);
    this.#usualMs = Math.min(this.#usualMs, tookMs);
  }

  readonly #look = (): void => {
    this.#timer = undefined;
    const nowMs = this.#clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const write of this.#writes) {
      nextMs = Math.min(nextMs, write.overdueMs);
      if (nowMs < write.overdueMs) continue;
      write.unfinishedMs = write.seenMs;
      write.seenMs = nowMs;
    }
    // A write that hangs is the subject of `hang-watch.ts`.
    if (nextMs === Number.POSITIVE_INFINITY || nowMs - nextMs > WATCH_MS) return;
    this.#timer = this.#clock.schedule(Math.max(LOOK_EVERY_MS, nextMs - nowMs), this.#look);
  };
}
