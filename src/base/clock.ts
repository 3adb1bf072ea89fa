/**
 * The interface through which all code reads the time and waits. There are two clocks:
 * - The boot-time clock drives every wait, timeout and session.
 * - The wall clock stamps records, and drives retention, tokens and signatures. It may be wrong, so `wallMs` never decides that
 *   something is deleted (`objectstore/checked-clock.ts`).
 *
 * `Date.now`, `setTimeout` and the like are banned outside `system-clock.ts`. A check in `scripts/` enforces that.
 */
export interface TimerHandle {
  /** Idempotent; after it the callback never runs. */
  cancel(): void;
}

/** Routine timers fire together, at multiples of this time. */
export const BEAT_MS = 250;

export interface Clock {
  /** Wall time in milliseconds since 1970, an integer, as this machine has it. May jump either way. */
  wallMs(): number;
  /** A lower bound of the true time. It decides whether something has expired or is due. */
  earliestWallMs(): number;
  /**
   * An upper bound of the true time. Use it to stamp anything that expires later, so that it does not expire early, even on another broker.
   */
  latestWallMs(): number;
  /** Boot-time clock in milliseconds with a fraction. Never goes back, and counts the time in which the machine was suspended. */
  monotonicMs(): number;
  /**
   * Runs `callback` once, after at least `delayMs` (0 or more). The timer does not keep the process alive. If the machine is suspended, the
   * callback can be late by the length of the suspension. So code with a strict time limit must also check `monotonicMs`.
   *
   * A `routine` timer repeats, so its exact time does not matter. It may fire up to BEAT_MS early, to share a wake-up with other timers.
   */
  schedule(delayMs: number, callback: () => void, kind?: "routine"): TimerHandle;
  /** Runs `callback` after the current event-loop iteration. The WAL uses this to write all appends of one iteration together. */
  defer(callback: () => void): void;
  /** Resolves after `delayMs`; rejects with `signal.reason` when aborted. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
}
