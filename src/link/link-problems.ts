/** Converts a Trouble (an operational error) to the problem that a cluster link's status or plan shows. */
import { keepTrouble, nonRetryable, type Trouble } from "../base/trouble.ts";
import type { LinkProblem } from "../protocol/links/link-reports.ts";

/**
 * Converts an operational error (a `Trouble`) to the code, message and remedy that a cluster link's status shows. Any other error is a bug,
 * and is rethrown.
 */
export function toProblem(error: unknown): LinkProblem {
  const { code, message, remedy } = keepTrouble(error);
  return remedy === undefined ? { code, message } : { code, message, remedy };
}

/**
 * Creates the error for a command that would permanently destroy records or table rows, and was run without `--accept-data-loss`. `message`
 * says what would be lost.
 */
export function lossNotAccepted(message: string, alternative: string): Trouble {
  const remedy = `${alternative}. If the loss is acceptable, add --accept-data-loss`;
  return nonRetryable("link-data-loss-not-accepted", message, remedy);
}
