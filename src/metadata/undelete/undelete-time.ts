/**
 * Deleted records must be gone from the bucket within `deleted.records.removal.ms`, but they are first kept for `weir topic undelete`. This
 * file computes waiting times that still meet the deadline.
 */

import { getSurveysMs, getUndeleteMs, INTERVALS_TO_REWRITE } from "../../config/checks/deletion-times.ts";
import type { Config } from "../../config/config.ts";

export { getUndeleteMs };

/**
 * Returns how long Weir may wait after a deletion before it rewrites the objects that hold both deleted and live records. It starts from
 * the deadline `deleted.records.removal.ms`, and subtracts:
 * - The time needed to find those objects.
 * - The time for which the old objects are kept after the rewrite. That is `replaced.object.retention.ms`, or the period in which a topic
 *   can be undeleted if that is longer.
 */
export function getRemovalWaitMs(config: Config): number {
  const heldMs = Math.max(config.getNumber("replaced.object.retention.ms"), getUndeleteMs(config));
  return Math.max(0, config.getNumber("deleted.records.removal.ms") - heldMs - getSurveysMs(config, INTERVALS_TO_REWRITE));
}
