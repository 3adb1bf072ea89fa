/**
 * Time as the code sees it. Two clocks: the boot-time clock drives every wait, timeout and session; the wall clock only stamps records and
 * drives retention, tokens and signatures. It may be wrong, so nothing is deleted by `wallMs` (`objectstore/checked-clock.ts`). `Date.now`,
 * `setTimeout` and friends are banned outside `system-clock.ts`; a check in `scripts/` enforces it.
 */
export interface TimerHandle {
  /** Idempotent; after it the callback never runs. */
  cancel(): void;
}

export interface Clock {
  /** Wall time in milliseconds since 1970, an integer, as this machine has it. May jump either way. */
  wallMs(): number;
  /** A lower bound of the true time. It decides whether something has expired or is due. */
  earliestWallMs(): number;
  /** An upper bound of the true time. It is the timestamp of anything that expires later, perhaps on another broker. */
  latestWallMs(): number;
  /** Boot-time clock in milliseconds with a fraction. Never goes back, and counts the time in which the machine was suspended. */
  monotonicMs(): number;
  /**
   * Runs `callback` once, not earlier than `delayMs` from now. `delayMs >= 0`. Does not keep a process alive. After a suspend of the
   * machine it can be late by as long as that lasted, so whatever must not outlast a time compares `monotonicMs`.
   */
  schedule(delayMs: number, callback: () => void): TimerHandle;
  /** Runs `callback` after the current event-loop iteration. The work of one iteration is what forms one group commit. */
  defer(callback: () => void): void;
  /** Resolves after `delayMs`; rejects with `signal.reason` when aborted. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
}
