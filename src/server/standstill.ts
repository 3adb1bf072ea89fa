/**
 * Detects that this process was paused: by SIGSTOP, a frozen container, a suspended machine or overload. The cluster may have changed
 * meanwhile, and clients may know of the change. So later requests wait until this broker has caught up with the metadata log.
 *
 * Both the monotonic clock and the wall clock are checked, because a machine that sleeps may stop one of them. A paused virtual machine may
 * stop both, and is then not noticed.
 */
import type { Clock } from "../base/clock.ts";

/**
 * The delay of an event-loop iteration that counts as a pause of the process. It is above one second, because a heavily overloaded machine
 * delays some iterations that long. Treating those as pauses would also make requests wait for a read of the metadata log.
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

  /**
   * Records that the event loop is running now, and that the next periodic check is due within `withinMs`. A much later check means that
   * the process was paused.
   */
  expectIteration(withinMs: number): void {
    this.#dueMs = this.#clock.monotonicMs() + withinMs;
    this.#dueWallMs = this.#clock.wallMs() + withinMs;
  }

  /**
   * Returns by how much the time set by `expectIteration` is overdue, if that shows a pause of the process. Otherwise it returns undefined.
   */
  measure(nowMs: number): number | undefined {
    const lateMs = Math.max(nowMs - this.#dueMs, this.#clock.wallMs() - this.#dueWallMs);
    return lateMs > LATE_MS ? lateMs : undefined;
  }
}
