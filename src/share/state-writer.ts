/**
 * Stores the changes to a share-partition's delivery state with the share coordinator. Each write includes every change that is not yet
 * known to be stored. So a failed write needs no separate retry, because the next one covers it. It also does no harm if a write that
 * seemed to fail is applied later.
 */
import { drawPauseMs } from "../base/backoff.ts";
import type { ShareStateRefusal, StateChange } from "../coordinator/share-state-port.ts";
import type { Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import { STATE_BACKOFF } from "./load-state.ts";
import type { ShareParts } from "./share-parts.ts";
import type { Window } from "./window.ts";

/** The maximum number of writes in flight. Further changes share the next write. */
const MAX_OPEN_WRITES = 3;

/**
 * The result of waiting for a change of delivery state to be stored. "unconfirmed" means that the wait timed out, and "ended" that the
 * share-partition was closed first. In both cases the change may still get stored.
 */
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
  /** The requests that wait for their change to be stored, in the order of their change numbers and deadlines. */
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

  /**
   * Waits until the state write with the sequence number `number`, or a later write, has succeeded. Get `number` from `Window.acknowledge`,
   * and call this method without an `await` in between.
   */
  whenStored(number: number): Promise<WriteResult> {
    const { config, clock } = this.#options.parts;
    const timeoutMs = config.getNumber("share.coordinator.write.timeout.ms");
    if (!this.#timeout.isStarted) this.#timeout.start(timeoutMs);
    return new Promise((resolve) => this.#waiting.push({ number, deadlineMs: clock.monotonicMs() + timeoutMs, resolve }));
  }

  /** Closes the writer. If changes are not stored yet, it makes one last attempt to write them. Resolves when no write is in flight. */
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
