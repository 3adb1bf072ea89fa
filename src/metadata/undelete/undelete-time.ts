/**
 * Deleted records must be gone from the bucket within `deleted.records.removal.ms`. This file fits the time for undeletion into that limit.
 */

import { getSurveysMs, getUndeleteMs, INTERVALS_TO_REWRITE } from "../../config/checks/deletion-times.ts";
import type { Config } from "../../config/config.ts";

export { getUndeleteMs };

/**
 * Returns how long after a deletion Weir may wait before it rewrites objects that hold both deleted and live records. The wait is
 * `deleted.records.removal.ms`, less the time to find those objects and the time for which they stay after the rewrite. A rewritten object
 * stays for `replaced.object.retention.ms`, or while a hidden copy of a topic keeps it for undeletion.
 */
export function getRemovalWaitMs(config: Config): number {
  const heldMs = Math.max(config.getNumber("replaced.object.retention.ms"), getUndeleteMs(config));
  return Math.max(0, config.getNumber("deleted.records.removal.ms") - heldMs - getSurveysMs(config, INTERVALS_TO_REWRITE));
}
