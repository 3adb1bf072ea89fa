/**
 * Delays requests for a transactional id that is busy with a change of state, such as ending its previous transaction. Kafka instead
 * responds with CONCURRENT_TRANSACTIONS at once, and clients then pause for 20 to 100 ms. librdkafka even fails fatally if it aborts during
 * that pause.
 *
 * A delayed request is processed again whenever the state of its transactional id changes, just as the client's retry would be. But the
 * client may have given up on the request meanwhile. `TransactionShard.end` therefore makes sure that a delayed EndTxn does not end a later
 * transaction.
 */
import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/waits/deadline.ts";

/**
 * The longest time for which a request waits here while its transactional id is busy with another change. It must be below 5 s. That is the
 * timeout of a verification request from another broker, and the request timeout that the documentation recommends for clients.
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

  /**
   * `isBusy` returns true while a transactional id is changing its state. The caller must call the method `wake` after each such change.
   */
  constructor(clock: Clock, isBusy: (transactionalId: string) => boolean) {
    this.#clock = clock;
    this.#isBusy = isBusy;
  }

  /** Repeats `attempt` while it gives "concurrent-transactions", for at most HOLD_MS. */
  async run<Answer>(transactionalId: string, attempt: () => Promise<Answer>): Promise<Answer> {
    const endMs = this.#clock.monotonicMs() + HOLD_MS;
    for (let idleCount = 0; ;) {
      const answer = await attempt();
      const leftMs = endMs - this.#clock.monotonicMs();
      if (answer !== "concurrent-transactions" || leftMs <= 0) return answer;
      if (this.#isBusy(transactionalId)) await withDeadline(this.#clock, leftMs, this.#awaitChange(transactionalId));
      // The attempt failed with "concurrent-transactions", but the transactional id is not busy. Its change of state may have just ended,
      // so try once more. If the same happens again, there is nothing to wait for, so return the error.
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
