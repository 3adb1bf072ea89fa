/** The result of one check in the dry run of a cluster link. */
import type { LinkProblem } from "../../protocol/links/link-reports.ts";

/** What one check adds to a plan. */
export interface Findings {
  readonly warnings?: readonly LinkProblem[];
  readonly obstacles?: readonly LinkProblem[];
}
