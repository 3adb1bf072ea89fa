/**
 * Decides whether a producer may write to a partition that does not know it, while the broker's memory for producer state is full (decision
 * 0072). A producer that the partition knows is never rejected, so a retried batch is still recognized as a duplicate.
 *
 * | The producer                                            | Its entry comes from (`flow/state/state-limit.ts`) |
 * | ------------------------------------------------------- | -------------------------------------------------- |
 * | has written to this broker, or is in a transaction      | the room for usual growth                          |
 * | is new here                                             | its application's part of the reserve              |
 * | is new here, was rejected, and still retries after 5 s  | the room for unusual growth                        |
 *
 * The last rule serves a running producer whose new partition has another leader. It also slows an application that makes a producer for
 * each request, without failing its records.
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { Growth } from "../../flow/state/state-limit.ts";
import type { StateOwner } from "../../flow/state/state-owners.ts";
import { PRODUCER_ENTRY_BYTES } from "../../partition/producers/producer-table.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { markAsBudgetRejection } from "../applications/error-notes.ts";
import type { ApiServices } from "../services.ts";
import type { PendingAppend, Produce } from "./produce-answers.ts";

/** The throttle time of a response that rejects a new producer or a new transactional id. */
export const NEW_PRODUCER_THROTTLE_MS = 1_000;
export const NEW_PRODUCER_WAIT_MS = 5_000;
/** A producer that is dropped from the list of waiting ones only begins its wait again. */
const MAX_WAITING = 100_000;

type Services = Pick<ApiServices, "clientState" | "clock" | "partitions">;

export class NewProducers {
  readonly #services: Services;
  /** By producer id, the monotonic time of its first rejection. */
  readonly #waiting = new BoundedMap<number, number>(MAX_WAITING);
  /** The producer that was last admitted. A request has batches of one producer for many partitions, and they need only one search. */
  #admittedId = -1;

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Returns the application that is charged for the producer's new entry. If there is no room, it returns undefined, and sets
   * NOT_ENOUGH_REPLICAS in `answer`. Every client retries that code.
   */
  admit({ context, response }: Produce, append: PendingAppend): StateOwner | undefined {
    const { clientState, clock } = this.#services;
    const { batch, answer } = append;
    const budget = clientState.budgets.producers;
    const owner = clientState.identify(context.connection, context.clientId);
    if (budget.hasRoom(owner, PRODUCER_ENTRY_BYTES) || budget.admit(owner, PRODUCER_ENTRY_BYTES, this.#findGrowth(append))) {
      this.#waiting.delete(batch.producerId);
      this.#admittedId = batch.producerId;
      return owner;
    }
    if (!this.#waiting.has(batch.producerId)) this.#waiting.set(batch.producerId, clock.monotonicMs());
    answer.errorCode = ErrorCodes.NOT_ENOUGH_REPLICAS;
    answer.errorMessage = budget.explain(owner);
    markAsBudgetRejection(answer);
    response.throttleTimeMs = Math.max(response.throttleTimeMs, NEW_PRODUCER_THROTTLE_MS);
    return undefined;
  }

  #findGrowth({ batch: { producerId, baseSequence, isTransactional } }: PendingAppend): Growth | undefined {
    const { clock, partitions } = this.#services;
    const sinceMs = this.#waiting.get(producerId);
    if (sinceMs !== undefined) return clock.monotonicMs() - sinceMs >= NEW_PRODUCER_WAIT_MS ? "unusual" : undefined;
    // A sequence above 0 shows that the partition has forgotten the producer.
    if (isTransactional || baseSequence > 0 || producerId === this.#admittedId) return "usual";
    for (const log of partitions.listOpen()) if (!log.isNewProducer(producerId)) return "usual";
    return undefined;
  }
}
