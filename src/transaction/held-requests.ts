/**
 * Holds the requests that find their transactional id busy. Kafka responds with CONCURRENT_TRANSACTIONS at once, and clients then pause for 20 to
 * 100 ms. librdkafka even fails for good if it aborts during that pause.
 *
 * A held request is decided again whenever its id changes, as the client's retry would be. But its client may have given up on it
 * meanwhile. `TransactionShard.end` therefore makes sure that a held EndTxn does not end a later transaction.
 */
import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/waits/deadline.ts";

/**
 * The longest time for which a request waits here for its transactional id to become free. It is below the 5 s that a broker waits for
 * another one, and that the documentation recommends as a timeout for clients.
 */
export const HOLD_MS = 3_000;

export class HeldRequests {
  readonly #clock: Clock;
  readonly #isBusy: (transactionalId: string) => boolean;
  /**
   * For each transactional id with waiting requests, a promise for its next change of state. The size is bounded, because each waiting
   * request belongs to a client's connection, or is counted by `hold-limit.ts`.
   */
  readonly #changes = new Map<string, PromiseWithResolvers<void>>();

  /** `isBusy` returns true while a change of the transactional id is in progress. `wake` is called after that change. */
  constructor(clock: Clock, isBusy: (transactionalId: string) => boolean) {
    this.#clock = clock;
    this.#isBusy = isBusy;
  }

  /** Repeats `attempt` while it gives "concurrent-transactions", for at most HOLD_MS. */
  async run<Answer>(transactionalId: string, attempt: () => Promise<Answer>): Promise<Answer> {
    const endMs = this.#clock.monotonicMs() + HOLD_MS;
    for (let idleCount = 0; ; ) {
      const answer = await attempt();
      const leftMs = endMs - this.#clock.monotonicMs();
      if (answer !== "concurrent-transactions" || leftMs <= 0) return answer;
      if (this.#isBusy(transactionalId)) await withDeadline(this.#clock, leftMs, this.#awaitChange(transactionalId));
      // The change may have ended just after the attempt. If the next attempt fails too, there is nothing to wait for.
      else if (idleCount++ > 0) return answer;
    }
  }

  #awaitChange(transactionalId: string): Promise<void> {
    return this.#changes.getOrInsertComputed(transactionalId, () => Promise.withResolvers<void>()).promise;
  }

  wake(transactionalId: string): void {
    this.#changes.get(transactionalId)?.resolve();
    this.#changes.delete(transactionalId);
  }

  wakeAll(): void {
    for (const transactionalId of [...this.#changes.keys()]) this.wake(transactionalId);
  }
}
