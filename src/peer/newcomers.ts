/**
 * Has the metadata log read when a process with an unknown certificate connects to the listener for other brokers. Reads run one at a time,
 * with a pause between two, so that strangers cannot cause them all the time.
 */
import type { Clock } from "../base/clock.ts";

const PAUSE_MS = 250;

export class Newcomers {
  private readonly clock: Clock;
  private readonly learn: () => Promise<void>;
  private running: Promise<void> = Promise.resolve();
  /** Has not begun, so that it will see whatever is in the log by now. */
  private next: Promise<void> | undefined;
  private lastEndMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, learn: () => Promise<void>) {
    this.clock = clock;
    this.learn = learn;
  }

  /** Resolves when a look that began after this call has ended; rejects with what it failed of. */
  lookAgain(): Promise<void> {
    this.next ??= this.lookAfter(this.running);
    return this.next;
  }

  private async lookAfter(previous: Promise<void>): Promise<void> {
    await previous.catch(() => {});
    const pauseMs = this.lastEndMs + PAUSE_MS - this.clock.monotonicMs();
    if (pauseMs > 0) await this.clock.sleep(pauseMs);
    this.running = this.next ?? Promise.resolve();
    this.next = undefined;
    try {
      await this.learn();
    } finally {
      this.lastEndMs = this.clock.monotonicMs();
    }
  }
}
