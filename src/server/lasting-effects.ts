/** Decides which requests are still served after their client has closed the connection. */
import { REQUEST_EFFECTS } from "../api/request-effects.ts";
import type { RoutedRequest } from "./dispatcher.ts";

/** A client that has left, and whose request has waited this long for a response, has given up. Others close without waiting. */
export const GIVEN_UP_MS = 5_000;

type Fields = { readonly transactionalId?: unknown; readonly memberEpoch?: number; readonly acks?: number } | undefined;

/** A request that is not decoded yet is judged by its API alone. Only the APIs of tests are missing in the table. */
export function hasLastingEffect({ handler: { api }, message }: RoutedRequest): boolean {
  if ((REQUEST_EFFECTS[api.name] ?? "lasting") !== "lasting") return false;
  // These are a Produce in a transaction, and the heartbeat with which a member joins.
  return typeof (message as Fields)?.transactionalId !== "string" && (message as Fields)?.memberEpoch !== 0;
}

/** Returns whether a decoded request is a Produce that gets a response. */
export function awaitsAcknowledgement({ message }: RoutedRequest): boolean {
  return ((message as Fields)?.acks ?? 0) !== 0;
}

/**
 * Returns whether a client that has left has given up this Produce, which may have waited in the socket from `behindMs` on. The client then
 * sends all its requests again on a new connection. If the old ones were finished too, they could be appended behind newer records.
 */
export function isGivenUp(request: RoutedRequest, behindMs: number, nowMs: number): boolean {
  return awaitsAcknowledgement(request) && nowMs - Math.min(request.receivedMs, behindMs) >= GIVEN_UP_MS;
}
