/**
 * The real implementation of Clock. It is the only file that uses `Date.now`, `performance.now` and the runtime's timers. By default a
 * timer does not keep the process alive, because a broker's sockets do that. A CLI command has no open socket while it waits to retry, so
 * it sets `holdsProcess`.
 */

import type { Clock, TimerHandle } from "../clock.ts";
import { abortableWait } from "../waits/abortable-wait.ts";
import { readBootMs } from "./boot-clock.ts";

/**
 * The longest delay that `setTimeout` accepts, which is a signed 32-bit number. A longer one would fire after one millisecond, so longer
 * waits use a chain of timers.
 */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** `monotonicMs` counts from the start of the process, as `performance.now` does. */
const PROCESS_START_BOOT_MS = readBootMs() - performance.now();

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

  schedule(delayMs: number, callback: () => void): TimerHandle {
    let timer: ReturnType<typeof setTimeout>;
    // The delay is negative if a deadline has just passed. It is clamped to 0, because the runtime would print a warning.
    let remainingMs = Math.max(0, delayMs);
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
