/**
 * Keeps credentials fresh and connections open while a WAL that is stored in a bucket is idle, so that the next write does not wait for
 * them (`ObjectStore.keepWarm`).
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";

export const WARM_EVERY_MS = 5_000;

export class KeepWarm {
  readonly #clock: Clock;
  readonly #warmUp: () => Promise<unknown>;
  readonly #holds = new Set<object>();
  #timer: TimerHandle | undefined;

  /**
   * `warmUp` prepares the store's credentials or connections. Its failure is ignored, because the next real request fails in the same way
   * and reports it.
   */
  constructor(clock: Clock, warmUp: () => Promise<unknown>) {
    this.#clock = clock;
    this.#warmUp = warmUp;
  }

  get isHeld(): boolean {
    return this.#holds.size > 0;
  }

  /**
   * Starts calling `warmUp` every 5 s, and returns a release function. The calls stop when every caller of `hold` has called its release
   * function. Releasing twice is harmless.
   */
  hold(): () => void {
    const hold = {};
    this.#holds.add(hold);
    if (this.#holds.size === 1) this.#run();
    return () => {
      this.#holds.delete(hold);
      if (!this.isHeld) this.close();
    };
  }

  close(): void {
    this.#holds.clear();
    this.#timer?.cancel();
  }

  #run(): void {
    this.#timer = this.#clock.schedule(WARM_EVERY_MS, () => this.#run());
    this.#warmUp().catch(() => {});
  }
}
