/**
 * Rejects a producer's first batch in a partition if the broker's memory for producer state is full, and the producer's application keeps
 * creating producers (decision 0072). A producer that the partition already knows is never rejected, so a retried batch is still recognized
 * as a duplicate.
 */

import type { StateOwner } from "../../flow/state/state-owners.ts";
import { PRODUCER_ENTRY_BYTES } from "../../partition/producers/producer-table.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { ApiServices } from "../services.ts";
import type { PendingAppend, Produce } from "./produce-answers.ts";

/** The throttle time of a response that rejects a new producer or a new transactional id. */
export const NEW_PRODUCER_THROTTLE_MS = 1_000;

/**
 * Decides whether a partition may create state for a new producer. Returns the application that is charged for that memory. If there is no
 * room, it sets THROTTLING_QUOTA_EXCEEDED in `answer`, which clients retry, and returns undefined.
 */
export function admitProducer(
  { clientState }: Pick<ApiServices, "clientState">,
  { context, response }: Produce,
  { answer }: PendingAppend,
): StateOwner | undefined {
  const budget = clientState.budgets.producers;
  const owner = clientState.identify(context.connection, context.clientId);
  if (budget.admit(owner, PRODUCER_ENTRY_BYTES)) return owner;
  answer.errorCode = ErrorCodes.THROTTLING_QUOTA_EXCEEDED;
  answer.errorMessage = budget.explain(owner);
  response.throttleTimeMs = Math.max(response.throttleTimeMs, NEW_PRODUCER_THROTTLE_MS);
  return undefined;
}
