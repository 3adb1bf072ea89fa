/**
 * Deleted records must be gone from the bucket within `deleted.records.removal.ms`. This file computes waiting times so that this limit
 * holds, although deleted records are first kept for `weir topic undelete`.
 */

import { getSurveysMs, getUndeleteMs, INTERVALS_TO_REWRITE } from "../../config/checks/deletion-times.ts";
import type { Config } from "../../config/config.ts";

export { getUndeleteMs };

/**
 * Returns how long after a deletion Weir may wait before it rewrites objects that hold both deleted and live records. Deleted records must
 * be gone within `deleted.records.removal.ms`. From that limit, the function subtracts the time to find those objects, and the time for
 * which the old objects stay after the rewrite. They stay for `replaced.object.retention.ms` or for as long as a topic can be undeleted,
 * whichever is longer.
 */
export function getRemovalWaitMs(config: Config): number {
  const heldMs = Math.max(config.getNumber("replaced.object.retention.ms"), getUndeleteMs(config));
  return Math.max(0, config.getNumber("deleted.records.removal.ms") - heldMs - getSurveysMs(config, INTERVALS_TO_REWRITE));
}
