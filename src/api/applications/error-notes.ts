/**
 * Kafka's responses often have no room for the reason of an error, and never for its cause. A handler attaches them here to the part of the
 * response that has the error. They reach the operator (`error-reasons.ts`, `error-kinds.ts`), and never the client.
 */
import type { ErrorCause } from "../../protocol/causes/error-causes.ts";
import { tryReadOldCause } from "../../protocol/causes/old-wordings.ts";

const reasons = new WeakMap<object, string>();
const causes = new WeakMap<object, ErrorCause>();

/** Attaches a reason for operators to read. No code may depend on the text, and it must quote nothing from a record. */
export function attachReasonText(part: object, reason: string): void {
  reasons.set(part, reason);
}

export function findReasonText(part: object): string | undefined {
  return reasons.get(part);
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
