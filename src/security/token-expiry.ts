/**
 * Handles expired delegation tokens. Their connections end at once. The tokens are removed from the metadata log every
 * `delegation.token.expiry.check.interval.ms`, by whichever broker checks first.
 */

import type { Clock, TimerHandle } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { Trouble } from "../base/trouble.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { TokenStore } from "./token-store.ts";

export interface TokenExpiryOptions {
  readonly tokens: TokenStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly checkEveryMs: number;
  /** The timeout for removing expired tokens. */
  readonly deadlineMs: number;
  /** Closes the connections of tokens that cannot be used any more. */
  readonly endLogins: () => void;
  readonly onBug: (error: unknown) => void;
}

export class TokenExpiry {
  readonly #options: TokenExpiryOptions;
  readonly #tasks: PeriodicTasks;
  #next: TimerHandle | undefined;

  constructor(options: TokenExpiryOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    if (!options.tokens.isEnabled) return;
    this.#tasks.every(options.checkEveryMs, () => this.#removeExpired());
    this.tokensChanged();
  }

  /**
   * Closes the connections of delegation tokens that are no longer valid, and schedules the next expiry. Call it whenever any broker has
   * created, renewed or removed a token.
   */
  tokensChanged(): void {
    const { tokens, clock, endLogins } = this.#options;
    if (!tokens.isEnabled) return;
    endLogins();
    this.#next?.cancel();
    const nowMs = clock.latestWallMs();
    const firstMs = [...tokens.list()].reduce(
      (first, [, { expiresMs }]) => (expiresMs < nowMs ? first : Math.min(first, expiresMs)),
      Infinity,
    );
    if (firstMs === Infinity) return;
    // The timer is set for 1 ms after the first expiry time, because a token is still valid during that last millisecond.
    this.#next = clock.schedule(firstMs + 1 - nowMs, () => this.tokensChanged());
  }

  close(): void {
    this.#next?.cancel();
    this.#tasks.close();
  }

  async #removeExpired(): Promise<void> {
    const { tokens, clock, logger, deadlineMs } = this.#options;
    // This broker's clock may be uncertain, so a token is removed only if it has expired even at the earliest possible current time. Until
    // then this broker may already reject the token, while brokers with a better clock rightly still accept it.
    const nowMs = clock.earliestWallMs();
    const expired = [...tokens.list()].filter(([, token]) => token.expiresMs < nowMs).map(([tokenId]) => tokenId);
    if (expired.length === 0) return;
    try {
      // The result "conflict" is ignored. It means that another broker has removed the tokens, or that one was renewed at the last moment.
      // The next periodic check handles what is left.
      if ((await tokens.change(expired, undefined, deadlineMs)) === "done") {
        logger.info("token.expired", "expired delegation tokens were removed", { count: expired.length });
      }
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn("token.change-failed", `expired delegation tokens could not be removed: ${error.message}`, { code: error.code });
    }
  }
}
