/** What the checks of a plan have in common. */
import type { LinkProblem } from "../../protocol/links/link-reports.ts";

/** What one check adds to a plan. */
export interface Findings {
  readonly warnings?: readonly LinkProblem[];
  readonly obstacles?: readonly LinkProblem[];
}
