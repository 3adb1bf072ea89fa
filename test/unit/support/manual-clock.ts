/** A clock that moves only when told. `defer` callbacks run in `runDeferred`. */
import type { Clock, TimerHandle } from "../../../src/base/clock.ts";

interface Timer {
  readonly dueMs: number;
  readonly callback: () => void;
}

export class ManualClock implements Clock {
  #nowMs = 0;
  /** What somebody has set the wall clock off by. */
  wallOffsetMs = 0;
  #timers: Timer[] = [];
  #deferred: (() => void)[] = [];

  get timerCount(): number {
    return this.#timers.length;
  }

  wallMs(): number {
    return 1_700_000_000_000 + this.wallOffsetMs + Math.floor(this.#nowMs);
  }

  earliestWallMs(): number {
    return this.wallMs();
  }

  latestWallMs(): number {
    return this.wallMs();
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  schedule(delayMs: number, callback: () => void): TimerHandle {
    const timer = { dueMs: this.#nowMs + delayMs, callback };
    this.#timers.push(timer);
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
  }

  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = this.schedule(delayMs, resolve);
      signal?.addEventListener("abort", () => {
        timer.cancel();
        reject(signal.reason);
      });
    });
  }

  /** Ends the event-loop turn: runs what was deferred in it, and lets promises settle. */
  async endTurn(): Promise<void> {
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const callback of deferred) callback();
    await settle();
  }

  /** Ends turns until none defers anything more. */
  async settle(): Promise<void> {
    do await this.endTurn();
    while (this.#deferred.length > 0);
  }

  /** Ends turns until the promise has settled, and returns it. It throws if the promise waits for anything else. */
  async endTurnsUntil<Result>(promise: Promise<Result>): Promise<Result> {
    for (let idleTurns = 0; Bun.peek.status(promise) === "pending"; await this.endTurn()) {
      idleTurns = this.#deferred.length > 0 ? 0 : idleTurns + 1;
      if (idleTurns > 100) throw new Error("the promise waits for more than turns of the event loop");
    }
    return promise;
  }

  /** Time passes while the process stands still: what is due runs with the next `advance`. */
  standStill(forMs: number): void {
    this.#nowMs += forMs;
  }

  /** Moves time on and runs the timers that come due, in order. */
  async advance(byMs: number): Promise<void> {
    const untilMs = this.#nowMs + byMs;
    for (;;) {
      const due = this.#timers.filter((timer) => timer.dueMs <= untilMs).sort((a, b) => a.dueMs - b.dueMs)[0];
      if (due === undefined) break;
      this.#timers = this.#timers.filter((other) => other !== due);
      this.#nowMs = Math.max(this.#nowMs, due.dueMs);
      due.callback();
      await settle();
    }
    this.#nowMs = untilMs;
  }
}

/** Lets every promise chain that waits for nothing outside run to its end. */
export async function settle(): Promise<void> {
  for (let round = 0; round < 12; round++) await Promise.resolve();
}
