/** Decides which requests are still served after their client has closed the connection. */
import { REQUEST_EFFECTS } from "../api/request-effects.ts";
import type { RoutedRequest } from "./dispatcher.ts";

/** A producer that closes after it has waited this long for an acknowledgement has given up. One that does not wait closes sooner. */
export const GIVEN_UP_MS = 5_000;

type Fields = { readonly transactionalId?: unknown; readonly memberEpoch?: number; readonly acks?: number } | undefined;

/** A request that is not decoded yet is judged by its API alone. Only the APIs of tests are missing in the table. */
export function hasLastingEffect({ handler: { api }, message }: RoutedRequest): boolean {
  if ((REQUEST_EFFECTS[api.name] ?? "lasting") !== "lasting") return false;
  // These are a Produce in a transaction, and the heartbeat with which a member joins.
  return typeof (message as Fields)?.transactionalId !== "string" && (message as Fields)?.memberEpoch !== 0;
}

/**
 * Returns whether the client has closed the connection because this Produce took too long. It then sends all its requests again on a new
 * connection. If the old ones were finished too, they could be appended behind newer records.
 */
export function isGivenUp({ message, receivedMs }: RoutedRequest, nowMs: number): boolean {
  return ((message as Fields)?.acks ?? 0) !== 0 && nowMs - receivedMs >= GIVEN_UP_MS;
}
