/**
 * Decides whether a producer may write to a partition that does not know it, while the broker's memory for producer state is full (decision
 * 0072). A producer that the partition knows is never rejected, so a retried batch is still recognized as a duplicate.
 *
 * A producer that has written to this broker, or is in a transaction, is running. Its entry may exceed its application's share of the
 * reserve (`flow/state/state-limit.ts`). Any other producer waits until that share has room.
 */

import type { StateOwner } from "../../flow/state/state-owners.ts";
import { PRODUCER_ENTRY_BYTES } from "../../partition/producers/producer-table.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { markAsBudgetRejection } from "../applications/error-notes.ts";
import type { ConnectionView } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { PendingAppend, Produce } from "./produce-answers.ts";

/** The throttle time of a response that rejects a new producer or a new transactional id. */
export const NEW_PRODUCER_THROTTLE_MS = 1_000;

type Services = Pick<ApiServices, "clientState" | "partitions">;

export class NewProducers {
  readonly #services: Services;
  /** The result of a request's last search. A request has batches of one producer for many partitions, and they need only one. */
  readonly #searches = new WeakMap<Produce, { readonly producerId: number; readonly isKnown: boolean }>();
  /** By connection, the producer that last got an entry. It is still running when its partitions have moved to other brokers. */
  readonly #lastIds = new WeakMap<ConnectionView, number>();

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Returns the application that is charged for the producer's new entry. If there is no room, it returns undefined, and sets
   * NOT_ENOUGH_REPLICAS in `answer`. Every client retries that code.
   */
  admit(produce: Produce, { batch, answer }: PendingAppend): StateOwner | undefined {
    const { clientState } = this.#services;
    const { context, response } = produce;
    const budget = clientState.budgets.producers;
    const owner = clientState.identify(context.connection, context.clientId);
    if (budget.hasRoom(owner, PRODUCER_ENTRY_BYTES)) return owner;
    if (budget.admit(owner, PRODUCER_ENTRY_BYTES, this.#isRunning(produce, batch) ? "usual" : undefined)) return owner;
    answer.errorCode = ErrorCodes.NOT_ENOUGH_REPLICAS;
    answer.errorMessage = budget.explain(owner);
    markAsBudgetRejection(answer);
    response.throttleTimeMs = Math.max(response.throttleTimeMs, NEW_PRODUCER_THROTTLE_MS);
    return undefined;
  }

  /** Call it when an admitted batch has been appended. */
  noteAppended({ context }: Produce, { batch }: PendingAppend): void {
    this.#lastIds.set(context.connection, batch.producerId);
  }

  #isRunning(produce: Produce, { producerId, baseSequence, isTransactional }: PendingAppend["batch"]): boolean {
    // A sequence above 0 shows that the partition has forgotten the producer.
    if (isTransactional || baseSequence > 0) return true;
    if (this.#lastIds.get(produce.context.connection) === producerId) return true;
    const last = this.#searches.get(produce);
    if (last?.producerId === producerId) return last.isKnown;
    const isKnown = Iterator.from(this.#services.partitions.listOpen()).some((log) => !log.isNewProducer(producerId));
    this.#searches.set(produce, { producerId, isKnown });
    return isKnown;
  }
}
