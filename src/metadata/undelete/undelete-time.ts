/** How long hidden forks are kept for `weir topic undelete`, and how that time fits into `deleted.records.removal.ms`. */
import type { Config } from "../../config/config.ts";

/** A deletion is found at the next survey, is due at a later one, and then the rewrite takes its time. */
const INTERVALS_TO_REWRITE = 2;
/** The end of a hidden fork is found at the next survey too, and a restart in between costs another one. */
const INTERVALS_AFTER_EXPIRY = 2 * INTERVALS_TO_REWRITE;

/**
 * From a deletion until the rewrite of the objects that its records share with live ones is due. Such an object then stays as a replaced one, or
 * for a hidden fork that was made just before.
 */
export function getRemovalWaitMs(config: Config): number {
  const heldMs = Math.max(config.getNumber("replaced.object.retention.ms"), getUndeleteMs(config));
  return getTimeLeftMs(config, heldMs, INTERVALS_TO_REWRITE);
}

/** 0: nothing is kept. */
export function getUndeleteMs(config: Config): number {
  const leftMs = getTimeLeftMs(config, config.getNumber("replaced.object.retention.ms"), INTERVALS_AFTER_EXPIRY);
  return Math.min(config.getNumber("deleted.topic.retention.ms"), leftMs);
}

function getTimeLeftMs(config: Config, heldMs: number, intervals: number): number {
  const surveysMs = intervals * Math.max(0, config.getNumber("merge.interval.ms"));
  return Math.max(0, config.getNumber("deleted.records.removal.ms") - heldMs - surveysMs);
}
