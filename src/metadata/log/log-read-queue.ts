/**
 * Reads of the metadata log run one after another, because a later read often finds that an earlier one has done its work. This is the
 * longest time for which one read may delay the next. The limit is needed because a read's connection may be dead, and the object store's
 * client waits 15 s before it gives up.
 */
import type { Clock } from "../../base/clock.ts";

const SLOW_READ_MS = 500;

export class LogReadQueue {
  readonly #clock: Pick<Clock, "schedule">;
  /** Resolves when the newest read of the metadata log has finished or has run for 500 ms. The next read waits for this promise. */
  #free: Promise<void> = Promise.resolve();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  async run(read: () => Promise<void>): Promise<void> {
    const before = this.#free;
    const { promise: free, resolve: release } = Promise.withResolvers<void>();
    this.#free = free;
    await before;
    const timer = this.#clock.schedule(SLOW_READ_MS, release);
    try {
      await read();
    } finally {
      timer.cancel();
      release();
    }
  }
}
