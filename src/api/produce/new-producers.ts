/**
 * Rejects a producer's first batch in a partition if the broker's memory for producer entries is full, and the producer's application
 * keeps adding them (decision 0072). A producer that the partition knows is never rejected, so a retry still gets its first response.
 */

import type { StateOwner } from "../../flow/state/state-owners.ts";
import { PRODUCER_ENTRY_BYTES } from "../../partition/producers/producer-table.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { ApiServices } from "../services.ts";
import type { PendingAppend, Produce } from "./produce-answers.ts";

/** The throttle time of a response that rejects a new producer or a new transactional id. */
export const NEW_PRODUCER_THROTTLE_MS = 1_000;

/** Returns the application that is charged for the new entry, or undefined if the batch was rejected. Clients retry it. */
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
