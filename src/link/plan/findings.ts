/** The result of one check in the dry run of a cluster link. */
import type { LinkProblem } from "../../protocol/links/link-reports.ts";

/** The warnings and obstacles that one check adds to the plan of a cluster link. */
export interface Findings {
  readonly warnings?: readonly LinkProblem[];
  readonly obstacles?: readonly LinkProblem[];
}
