/**
 * Detects that this process was paused: by SIGSTOP, a frozen container, a suspended machine or overload. The cluster may have changed
 * meanwhile, and clients may know of it. So later requests wait until this broker has caught up with the metadata log.
 *
 * Both clocks are looked at, because a machine that sleeps may stop one of them. A paused virtual machine may stop both, and is not
 * noticed.
 */
import type { Clock } from "../base/clock.ts";

/**
 * How late a turn may be. On a machine with far too much to do, some are late by a second, and nobody shall wait for the object store too
 * then.
 */
const LATE_MS = 2_000;

export class Standstill {
  readonly #clock: Clock;
  #dueMs: number;
  #dueWallMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#dueMs = clock.monotonicMs();
    this.#dueWallMs = clock.wallMs();
  }

  /** The event loop takes its turns, and should take another one within `withinMs`. */
  expectTurn(withinMs: number): void {
    this.#dueMs = this.#clock.monotonicMs() + withinMs;
    this.#dueWallMs = this.#clock.wallMs() + withinMs;
  }

  /** How long the turn was overdue, when that is a standstill; undefined after `expectTurn`. */
  measure(nowMs: number): number | undefined {
    const lateMs = Math.max(nowMs - this.#dueMs, this.#clock.wallMs() - this.#dueWallMs);
    return lateMs > LATE_MS ? lateMs : undefined;
  }
}
