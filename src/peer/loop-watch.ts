/**
 * The timer for pings between brokers. It also measures how late the event loop is, because a process that is too busy to respond looks
 * dead from outside, and finds all others silent itself.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";

export const TICK_MS = 250;

export class LoopWatch {
  private readonly clock: Clock;
  private readonly onTick: (delayMs: number) => void;
  private timer: TimerHandle | undefined;
  private dueMs = 0;
  private lastDelayMs = 0;

  constructor(clock: Clock, onTick: (delayMs: number) => void) {
    this.clock = clock;
    this.onTick = onTick;
  }

  /** How late the last tick came, or how late the next one is by now. */
  get delayMs(): number {
    return Math.max(this.lastDelayMs, this.overdueMs);
  }

  /** How late the next tick is by now. */
  get overdueMs(): number {
    return this.timer === undefined ? 0 : Math.max(0, this.clock.monotonicMs() - this.dueMs);
  }

  run(isWanted: boolean): void {
    if (isWanted === (this.timer !== undefined)) return;
    this.lastDelayMs = 0;
    if (isWanted) {
      this.schedule();
      return;
    }
    this.timer?.cancel();
    this.timer = undefined;
  }

  private schedule(): void {
    this.dueMs = this.clock.monotonicMs() + TICK_MS;
    this.timer = this.clock.schedule(TICK_MS, () => {
      this.lastDelayMs = Math.max(0, this.clock.monotonicMs() - this.dueMs);
      this.schedule();
      this.onTick(this.lastDelayMs);
    });
  }
}
