/**
 * Persists the changes to a share-partition's delivery state. Each write has all that is not known to be stored, so a write that fails is
 * replaced by the next one, and it does no harm if it lands later.
 */
import { drawPauseMs } from "../base/backoff.ts";
import type { ShareStateRefusal, StateChange } from "../coordinator/share-state-port.ts";
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import { STATE_BACKOFF } from "./load-state.ts";
import type { ShareParts } from "./share-parts.ts";
import type { Window } from "./window.ts";

/** Further changes share the next write. */
const MAX_OPEN_WRITES = 3;

/** "unconfirmed": it may still be stored. "ended": so it may, but by now the window is gone. */
export type WriteResult = "stored" | "unconfirmed" | "ended";

export interface StateWriterOptions {
  readonly parts: Pick<ShareParts, "config" | "clock" | "random" | "onBug">;
  readonly timers: TimerQueue;
  readonly window: Window;
  write(change: StateChange): Promise<"done" | ShareStateRefusal>;
  onStored(): void;
  onRefused(refusal: Exclude<ShareStateRefusal, "not-now">): void;
}

interface Waiting {
  readonly number: number;
  readonly deadlineMs: number;
  readonly resolve: (result: WriteResult) => void;
}

export class StateWriter {
  readonly #options: StateWriterOptions;
  /** In the order of their numbers and deadlines. Each is an open request. */
  readonly #waiting: Waiting[] = [];
  readonly #retry: Timer;
  readonly #timeout: Timer;
  #openWrites = 0;
  #failures = 0;
  #takenNumber = 0;
  #storedNumber = 0;
  #closed: PromiseWithResolvers<void> | undefined;

  constructor(options: StateWriterOptions) {
    this.#options = options;
    this.#retry = options.timers.create(() => this.#write());
    this.#timeout = options.timers.create(() => this.#giveUpWaiting());
  }

  get isIdle(): boolean {
    return this.#openWrites === 0 && !this.#retry.isStarted;
  }

  flush(): void {
    if (this.#options.window.hasNews && this.#openWrites < MAX_OPEN_WRITES && !this.#retry.isStarted) this.#write();
  }

  /** Call it in the step that made the change. */
  whenStored(number: number): Promise<WriteResult> {
    const { config, clock } = this.#options.parts;
    const timeoutMs = config.getNumber("share.coordinator.write.timeout.ms");
    if (!this.#timeout.isStarted) this.#timeout.start(timeoutMs);
    return new Promise((resolve) => this.#waiting.push({ number, deadlineMs: clock.monotonicMs() + timeoutMs, resolve }));
  }

  /** What has changed is written once more at most. Resolves when no write is open. */
  close(): Promise<void> {
    this.#closed ??= Promise.withResolvers();
    if (this.#retry.isStarted || this.#options.window.hasNews) this.#write();
    this.#retry.cancel();
    this.#endIfClosed();
    return this.#closed.promise;
  }

  #write(): void {
    const { window, parts } = this.#options;
    const { number, change } = window.takeChange();
    this.#takenNumber = number;
    this.#openWrites += 1;
    this.#options
      .write(change)
      .then((result) => this.#onWritten(number, result))
      .catch(parts.onBug);
  }

  #onWritten(number: number, result: "done" | ShareStateRefusal): void {
    const { window, parts } = this.#options;
    this.#openWrites -= 1;
    if (result === "done") {
      this.#failures = 0;
      this.#storedNumber = Math.max(this.#storedNumber, number);
      window.noteStored(number);
      while (this.#waiting.length > 0 && this.#waiting[0]!.number <= number) this.#waiting.shift()!.resolve("stored");
    }
    if (this.#closed !== undefined) this.#endIfClosed();
    else if (result !== "done" && result !== "not-now") this.#options.onRefused(result);
    else {
      const isNeeded = this.#openWrites === 0 && this.#storedNumber < this.#takenNumber;
      if (isNeeded && !this.#retry.isStarted) this.#retry.start(drawPauseMs(STATE_BACKOFF, ++this.#failures, parts.random));
      this.flush();
      this.#options.onStored();
    }
  }

  #giveUpWaiting(): void {
    const nowMs = this.#options.parts.clock.monotonicMs();
    while (this.#waiting.length > 0 && this.#waiting[0]!.deadlineMs <= nowMs) this.#waiting.shift()!.resolve("unconfirmed");
    if (this.#waiting.length > 0) this.#timeout.start(this.#waiting[0]!.deadlineMs - nowMs);
  }

  #endIfClosed(): void {
    if (this.#openWrites > 0) return;
    this.#timeout.cancel();
    for (const { resolve } of this.#waiting.splice(0)) resolve("ended");
    this.#closed?.resolve();
  }
}
