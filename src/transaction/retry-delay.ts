/**
 * The pause before a retry, for many transactions that wait for the same event, such as a takeover. The pause grows with their number.
 * With a fixed pause of 20 ms, 1,000 producers would send 50,000 requests a second to the broker that they wait for.
 */
import type { Clock } from "../base/clock.ts";

/**
 * How much each waiting transaction lengthens the pause before a retry. With 1,000 waiting transactions the pause is 1 s, so all together
 * make about 1,000 retries a second.
 */
const PAUSE_PER_WAITER_MS = 1;
const MAX_PAUSE_MS = 2_000;

export class RetryDelay {
  readonly #clock: Pick<Clock, "sleep">;
  #waiterCount = 0;

  constructor(clock: Pick<Clock, "sleep">) {
    this.#clock = clock;
  }

  async pause(leastMs: number): Promise<void> {
    this.#waiterCount++;
    await this.#clock.sleep(Math.max(leastMs, Math.min(this.#waiterCount * PAUSE_PER_WAITER_MS, MAX_PAUSE_MS)));
    this.#waiterCount--;
  }
}
