/**
 * Lets a handler attach details to the part of a response that has an error, because Kafka's responses often have no field for them. A
 * reason is text for people, and a cause (`ErrorCause`) is data for code. Both reach the operator (`error-reasons.ts`, `error-kinds.ts`),
 * and never the client.
 */
import type { ErrorCause } from "../../protocol/causes/error-causes.ts";
import type { Explanation } from "./explanation.ts";

const reasons = new WeakMap<object, string>();
const explanations = new WeakMap<object, Explanation>();
const causes = new WeakMap<object, ErrorCause>();

/**
 * Attaches the reason for an error to `part`, the object in a response that has the error code. Only operators see the text. No code may
 * depend on it, and it must quote nothing from a record.
 */
export function attachReasonText(part: object, reason: string): void {
  reasons.set(part, reason);
}

export function findReasonText(part: object): string | undefined {
  return reasons.get(part);
}

/**
 * Attaches a reason and a remedy to `part`, the object in a response that has an error code. Operators see them instead of the standard
 * explanation of that code.
 */
export function attachExplanation(part: object, explanation: Explanation): void {
  explanations.set(part, explanation);
}

export function findExplanation(part: object): Explanation | undefined {
  return explanations.get(part);
}

/** Marks a retriable error whose real reason is a limit on client state. Its code alone would look like routine, or like the broker's fault. */
export function markAsBudgetRejection(part: object): void {
  attachCause(part, { kind: "state-limit" });
}

export function isBudgetRejection(part: object): boolean {
  return causes.get(part)?.kind === "state-limit";
}

export function attachCause(part: object, cause: ErrorCause): void {
  causes.set(part, cause);
}

/** Returns the machine-readable cause that a handler has attached to an error in a response, or else the one that its message names. */
export function findCause(part: object): ErrorCause | undefined {
  return causes.get(part) ?? tryReadSourceCause((part as { readonly errorMessage?: string | null }).errorMessage ?? "");
}

/** The source of a cluster link sends only a text. The first pattern is Weir's, and the other two are Apache Kafka's. */
function tryReadSourceCause(message: string): ErrorCause | undefined {
  // The rest of this message may quote the record's value, which operators must not see.
  if (/^Record \d+ of the batch is invalid\. /.test(message))
    return { kind: "schema-rejected", detail: "The link's source has rejected one." };
  if (message.includes("Compacted topic cannot accept message without key")) return { kind: "key-missing" };
  const underlying = /Underlying error: ([A-Z_]+)$/.exec(message)?.[1];
  return underlying === undefined ? undefined : { kind: "transaction-unverified", underlying };
}
