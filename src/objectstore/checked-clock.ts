/**
 * Checks this machine's wall clock against the Date headers of the object store, so that a wrong clock deletes nothing early.
 *
 * When the two disagree, nobody knows which is right. `earliestWallMs` and `latestWallMs` then lie around both. Whatever is stamped with
 * the latest and expired by the earliest is never expired early, if one of the two clocks is right at each broker (decision 0026).
 *
 * A store without a clock, such as a directory, leaves only jumps to be noticed. The second time is then the time before the jump, for an
 * hour.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";

/** Two clocks count as agreeing if they differ by less than this. */
export const CLOCK_TOLERANCE_MS = 5_000;
/** The resolution of the Date header. */
const RESOLUTION_MS = 1_000;
const JUMP_DOUBTED_MS = 3_600_000;

export class CheckedClock implements Clock {
  readonly #machine: Clock;
  /** The offset of the second clock (see above) from the monotonic clock. */
  #offsetMs: number;
  #hasStoreTime = false;
  /** When a jump was noticed, by the monotonic clock. */
  #jumpedMs: number | undefined;

  constructor(machine: Clock) {
    this.#machine = machine;
    this.#offsetMs = machine.wallMs() - machine.monotonicMs();
  }

  /** A response of the store has arrived. `sentMs`: when its request was sent, by the monotonic clock. */
  readonly noteStoreTime = (dateMs: number, sentMs: number): void => {
    // A slow response allows a wide range of offsets, so it does not change the offset.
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

  schedule(delayMs: number, callback: () => void): TimerHandle {
    return this.#machine.schedule(delayMs, callback);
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
