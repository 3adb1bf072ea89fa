/**
 * Recognizes a response that has nothing but a retriable "not leader" or "not coordinator" error. A broker may send such a response without
 * first confirming that no failover has fenced it (`answer-rules.ts`).
 */
import type { Clock } from "../../base/clock.ts";
import type { AnyApiDefinition } from "../../protocol/api-definition.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { RequestContext } from "../handler.ts";
import { EncodedResponse, encodeResponse } from "../listings/encoded-response.ts";

/** The retriable error codes with which a broker that may be fenced rejects requests (`ask-elsewhere.ts`). */
const REFUSAL_CODES: readonly unknown[] = [
  ErrorCodes.NOT_LEADER_OR_FOLLOWER,
  ErrorCodes.NOT_COORDINATOR,
  ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
];

/**
 * Returns whether the first error code in the response is a retriable "not leader" or "not coordinator" error (REFUSAL_CODES). Only the
 * first entry of each list is checked. This is a cheap filter, which spares successful responses the full comparison in `isSameAsRefusal`.
 */
export function beginsAsRefusal(response: object): boolean {
  if (response instanceof EncodedResponse) return REFUSAL_CODES.includes(response.errors?.[0]?.code);
  const fields = response as Readonly<Record<string, unknown>>;
  if (REFUSAL_CODES.includes(fields.errorCode ?? fields.partitionErrorCode)) return true;
  for (const name in fields) {
    const value = fields[name];
    if (Array.isArray(value) && typeof value[0] === "object" && beginsAsRefusal(value[0])) return true;
  }
  return false;
}

export async function isSameAsRefusal(
  clock: Clock,
  api: AnyApiDefinition,
  response: object,
  refusal: object,
  context: RequestContext,
): Promise<boolean> {
  if (!(response instanceof EncodedResponse)) return Bun.deepEquals(response, refusal);
  const encoded = await encodeResponse(clock, api, refusal, context);
  const measure = ({ pieces }: EncodedResponse): number => pieces.reduce((sum, { length }) => sum + length, 0);
  return measure(encoded) === measure(response) && encoded.toBytes().equals(response.toBytes());
}
