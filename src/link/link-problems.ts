/** Converts a Trouble (an operational error) to the problem that a cluster link's status or plan shows. */
import { keepTrouble, nonRetryable, type Trouble } from "../base/trouble.ts";
import type { LinkProblem } from "../protocol/links/link-reports.ts";

/** Returns the code, message and remedy of a Trouble, for a link's status. Any other error is a bug, and is rethrown. */
export function toProblem(error: unknown): LinkProblem {
  const { code, message, remedy } = keepTrouble(error);
  return remedy === undefined ? { code, message } : { code, message, remedy };
}

/**
 * Creates the error for a command that would permanently destroy records or table rows without `--accept-data-loss`. `message` names them.
 */
export function lossNotAccepted(message: string, alternative: string): Trouble {
  const remedy = `${alternative}. If the loss is acceptable, add --accept-data-loss`;
  return nonRetryable("link-data-loss-not-accepted", message, remedy);
}
