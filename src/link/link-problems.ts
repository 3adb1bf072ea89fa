/** A Trouble as the status, a plan or a refusal shows it. */
import { keepTrouble } from "../base/trouble.ts";
import type { LinkProblem } from "../protocol/links/link-reports.ts";

/** Any other error than a Trouble is a bug, and is thrown again. */
export function toProblem(error: unknown): LinkProblem {
  const { code, message, remedy } = keepTrouble(error);
  return remedy === undefined ? { code, message } : { code, message, remedy };
}
