/**
 * The real implementation of Clock. It is the only file that uses `Date.now`, `performance.now` and the runtime's timers. By default a
 * timer does not keep the process alive, because a broker's sockets do that. A CLI command has no open socket while it waits to retry, so
 * it sets `holdsProcess`.
 */

import { BEAT_MS, type Clock, type TimerHandle } from "../clock.ts";
import { abortableWait } from "../waits/abortable-wait.ts";
import { readBootMs } from "./boot-clock.ts";

/**
 * The longest delay that `setTimeout` accepts, which is a signed 32-bit number. A longer one would fire after one millisecond, so longer
 * waits use a chain of timers.
 */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** `monotonicMs` counts from the start of the process, as `performance.now` does. */
const PROCESS_START_BOOT_MS = readBootMs() - performance.now();

/** A timer can fire this much before its beat. Its next pause must not end on that same beat. */
const BEAT_TOLERANCE_MS = 2;

/**
 * Shortens a pause of whole beats so that it ends on a beat. For example, a pause of 1,000 ms that begins at 12:00:00.030 ends at
 * 12:00:01.000. The beats follow the wall clock, so the pings of other brokers arrive while this one is awake.
 */
export function shortenToBeat(pauseMs: number, wallMs: number): number {
  return pauseMs > 0 && pauseMs % BEAT_MS === 0 ? pauseMs + BEAT_TOLERANCE_MS - ((wallMs + BEAT_TOLERANCE_MS) % BEAT_MS) : pauseMs;
}

export class SystemClock implements Clock {
  private readonly holdsProcess: boolean;

  constructor({ holdsProcess = false }: { readonly holdsProcess?: boolean } = {}) {
    this.holdsProcess = holdsProcess;
  }

  wallMs(): number {
    return Date.now();
  }

  earliestWallMs(): number {
    return this.wallMs();
  }

  latestWallMs(): number {
    return this.wallMs();
  }

  monotonicMs(): number {
    return readBootMs() - PROCESS_START_BOOT_MS;
  }

  schedule(delayMs: number, callback: () => void, kind?: "routine"): TimerHandle {
    let timer: ReturnType<typeof setTimeout>;
    // The delay is negative if a deadline has just passed. It is clamped to 0, because the runtime would print a warning.
    let remainingMs = Math.max(0, kind === "routine" ? shortenToBeat(delayMs, this.wallMs()) : delayMs);
    const arm = (): void => {
      const stepMs = Math.min(remainingMs, LONGEST_TIMER_MS);
      remainingMs -= stepMs;
      timer = setTimeout(() => (remainingMs > 0 ? arm() : callback()), stepMs);
      if (!this.holdsProcess) timer.unref();
    };
    arm();
    return { cancel: () => clearTimeout(timer) };
  }

  defer(callback: () => void): void {
    setImmediate(callback);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return abortableWait(signal, (resolve) => {
      const timer = this.schedule(delayMs, resolve);
      return () => timer.cancel();
    });
  }
}
