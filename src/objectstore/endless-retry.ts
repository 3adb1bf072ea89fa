/**
 * Retries a call for as long as it fails with a Trouble, so that a broker waits out an outage of the object store. It logs when the
 * failures begin, optionally again at a low rate, and when they end.
 */

import { type Backoff, drawPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import type { EventName } from "../telemetry/events.ts";
import type { Logger } from "../telemetry/telemetry.ts";

const BACKOFF: Backoff = { firstPauseMs: 50, maxPauseMs: 2_000, shares: [0.5, 1] };

/** How failures are logged. `failing` and `working` are the names of log events, such as "upload.waiting" and "upload.resumed". */
export interface RetryEvents {
  readonly failing: EventName;
  readonly working: EventName;
  /**
   * The first attempt of a call whose failure is logged. For example, with 3, the first two failures are retried silently. The default is
   * 1.
   */
  readonly fromAttempt?: number;
  /** What the failure means for users. The log message begins with it. */
  readonly effect?: string;
  /** The interval at which a lasting failure is logged again. By default it is logged only once. */
  readonly repeatEveryMs?: number;
}

export class EndlessRetry {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #events: RetryEvents;
  /** Maps each call that is failing now to its latest error. */
  readonly #failing = new Map<object, Trouble>();
  #failingSinceMs = 0;
  #loggedMs = 0;

  constructor(clock: Clock, random: Random, logger: Logger, events: RetryEvents) {
    this.#clock = clock;
    this.#random = random;
    this.#logger = logger;
    this.#events = events;
  }

  /** The error of a call that is being retried, or undefined if no call is failing. */
  get trouble(): Trouble | undefined {
    return this.#failing.values().next().value;
  }

  /**
   * Retries `call` after each Trouble that `canRepeat` accepts. Any other error, such as a bug, ends the call. Rejects with `signal.reason`
   * once aborted.
   */
  async run<Value>(
    what: string,
    signal: AbortSignal,
    canRepeat: (trouble: Trouble) => boolean,
    call: () => Promise<Value>,
  ): Promise<Value> {
    const caller = {};
    try {
      for (let attempt = 1; ; attempt += 1) {
        signal.throwIfAborted();
        try {
          const value = await call();
          this.#succeeded(caller, what);
          return value;
        } catch (error) {
          signal.throwIfAborted();
          if (!(error instanceof Trouble) || !canRepeat(error)) throw error;
          if (attempt >= (this.#events.fromAttempt ?? 1)) this.#failed(caller, what, error);
        }
        await this.#clock.sleep(drawPauseMs(BACKOFF, attempt, this.#random), signal);
      }
    } finally {
      this.#failing.delete(caller);
    }
  }

  #failed(caller: object, what: string, trouble: Trouble): void {
    const nowMs = this.#clock.monotonicMs();
    const isFirst = this.#failing.size === 0;
    this.#failing.set(caller, trouble);
    if (isFirst) this.#failingSinceMs = nowMs;
    else if (nowMs - this.#loggedMs < (this.#events.repeatEveryMs ?? Number.POSITIVE_INFINITY)) return;
    this.#loggedMs = nowMs;
    const effect = this.#events.effect === undefined ? "" : `${this.#events.effect}; `;
    const fields = isFirst ? {} : { waitedMs: Math.round(nowMs - this.#failingSinceMs) };
    this.#logger.warn(this.#events.failing, `${effect}${what} failed and is retried: ${trouble.message}`, {
      code: trouble.code,
      ...fields,
      ...(trouble.remedy === undefined ? {} : { remedy: trouble.remedy }),
    });
  }

  #succeeded(caller: object, what: string): void {
    if (this.#failing.delete(caller) && this.#failing.size === 0) this.#logger.info(this.#events.working, `${what} succeeded again`);
  }
}
