/**
 * Checks this machine's wall clock against the Date headers of the object store, so that a wrong clock cannot cause data to be deleted
 * early.
 *
 * When the two clocks disagree, nobody knows which is right. `earliestWallMs` then follows the earlier clock, and `latestWallMs` the later
 * one. Callers take timestamps from `latestWallMs`, and test for expiry with `earliestWallMs`. So nothing expires early, provided that one
 * of the two clocks is right at each broker (decision 0026).
 *
 * Some stores, such as a directory, have no clock. Then only a jump of the machine's clock can be noticed. For an hour after a jump, the
 * machine's clock is compared with the time that it would show without the jump.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";

/** This machine's clock and the object store's clock count as agreeing if they differ by less than this. */
export const CLOCK_TOLERANCE_MS = 5_000;
/** The resolution of the Date header. */
const RESOLUTION_MS = 1_000;
const JUMP_DOUBTED_MS = 3_600_000;

export class CheckedClock implements Clock {
  readonly #machine: Clock;
  /**
   * The monotonic time plus this offset is the time on the object store's clock. If the store has no clock, the sum is this machine's wall
   * time, without any jump that the wall clock has made in the last hour.
   */
  #offsetMs: number;
  #hasStoreTime = false;
  /** The monotonic time at which a jump of the machine's wall clock was noticed. */
  #jumpedMs: number | undefined;

  constructor(machine: Clock) {
    this.#machine = machine;
    this.#offsetMs = machine.wallMs() - machine.monotonicMs();
  }

  /** Records the Date header of a response from the object store. `sentMs` is the monotonic time at which the request was sent. */
  readonly noteStoreTime = (dateMs: number, sentMs: number): void => {
    // `#offsetMs` estimates the object store's clock minus the monotonic time. The store wrote its Date header at some time between request
    // and response, which gives a range of possible offsets. The estimate changes only if it is outside that range. So a slow response,
    // whose range is wide, does not disturb it.
    const [lowestMs, highestMs] = [dateMs - this.monotonicMs(), dateMs + RESOLUTION_MS - sentMs];
    this.#offsetMs = Math.min(highestMs, Math.max(lowestMs, this.#offsetMs));
    this.#hasStoreTime = true;
  };

  wallMs(): number {
    return this.#machine.wallMs();
  }

  earliestWallMs(): number {
    const wallMs = this.wallMs();
    return Math.min(wallMs, this.#getSecondMs(wallMs) + CLOCK_TOLERANCE_MS);
  }

  latestWallMs(): number {
    const wallMs = this.wallMs();
    return Math.max(wallMs, this.#getSecondMs(wallMs) - CLOCK_TOLERANCE_MS);
  }

  monotonicMs(): number {
    return this.#machine.monotonicMs();
  }

  schedule(delayMs: number, callback: () => void, kind?: "routine"): TimerHandle {
    return this.#machine.schedule(delayMs, callback, kind);
  }

  defer(callback: () => void): void {
    this.#machine.defer(callback);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return this.#machine.sleep(delayMs, signal);
  }

  #getSecondMs(wallMs: number): number {
    const nowMs = this.monotonicMs();
    if (!this.#hasStoreTime) this.#followMachine(wallMs - nowMs, nowMs);
    return Math.floor(nowMs + this.#offsetMs);
  }

  #followMachine(offsetMs: number, nowMs: number): void {
    if (Math.abs(offsetMs - this.#offsetMs) > CLOCK_TOLERANCE_MS) {
      this.#jumpedMs ??= nowMs;
      if (nowMs - this.#jumpedMs < JUMP_DOUBTED_MS) return;
    }
    this.#offsetMs = offsetMs;
    this.#jumpedMs = undefined;
  }
}
