/**
 * The timer that triggers the pings between brokers. It also measures how late the event loop fires it, which matters for two reasons. A
 * very busy broker looks dead to the others. And the others look dead to the busy broker, because it has not read their responses yet.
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

  /** The event-loop delay: how late the timer last fired, or how overdue it is now if that is more. */
  get delayMs(): number {
    return Math.max(this.lastDelayMs, this.overdueMs);
  }

  /** How long the timer is overdue now, because the event loop is busy. It is 0 if the timer is not due or not running. */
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
    const tick = (): void => {
      this.lastDelayMs = Math.max(0, this.clock.monotonicMs() - this.dueMs);
      this.schedule();
      this.onTick(this.lastDelayMs);
    };
    this.timer = this.clock.schedule(TICK_MS, tick, "routine");
  }
}
