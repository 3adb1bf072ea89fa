/**
 * Lets a handler attach details to the part of a response that has an error, because Kafka's responses often have no field for them. A
 * reason is text for people, and a cause (`ErrorCause`) is data for code. Both reach the operator (`error-reasons.ts`, `error-kinds.ts`),
 * and never the client.
 */
import type { ErrorCause } from "../../protocol/causes/error-causes.ts";
import { tryReadOldCause } from "../../protocol/causes/old-wordings.ts";
import type { Explanation } from "./explanation.ts";

const reasons = new WeakMap<object, string>();
const explanations = new WeakMap<object, Explanation>();
const causes = new WeakMap<object, ErrorCause>();

/** Attaches a reason for operators to read. No code may depend on the text, and it must quote nothing from a record. */
export function attachReasonText(part: object, reason: string): void {
  reasons.set(part, reason);
}

export function findReasonText(part: object): string | undefined {
  return reasons.get(part);
}

/** Like `attachReasonText`, but it replaces the usual reason and remedy of the error code. */
export function attachExplanation(part: object, explanation: Explanation): void {
  explanations.set(part, explanation);
}

export function findExplanation(part: object): Explanation | undefined {
  return explanations.get(part);
}

export function attachCause(part: object, cause: ErrorCause): void {
  causes.set(part, cause);
}

/**
 * Returns the attached cause, or parses it from the error message. A response part has only the message if it comes from a leader of an
 * earlier release, or from the source cluster of a link.
 */
export function findCause(part: object): ErrorCause | undefined {
  return causes.get(part) ?? tryReadOldCause((part as { readonly errorMessage?: string | null }).errorMessage);
}
