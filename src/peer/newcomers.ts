/**
 * Triggers a read of the metadata log when a process with an unknown certificate connects to the inter-broker listener. Reads run one at a
 * time with a pause between them, so that unknown processes cannot cause constant reads.
 */
import type { Clock } from "../base/clock.ts";

const PAUSE_MS = 250;

export class Newcomers {
  private readonly clock: Clock;
  private readonly learn: () => Promise<void>;
  private running: Promise<void> = Promise.resolve();
  /** The next read. It has not begun, so it will see everything that is in the log now. */
  private next: Promise<void> | undefined;
  private lastEndMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, learn: () => Promise<void>) {
    this.clock = clock;
    this.learn = learn;
  }

  /** Resolves when a read that began after this call has ended. Rejects with the error of that read. */
  checkAgain(): Promise<void> {
    this.next ??= this.checkAfter(this.running);
    return this.next;
  }

  private async checkAfter(previous: Promise<void>): Promise<void> {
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
