/** How `deleted.records.removal.ms` depends on the times for which deleted records can be restored. `metadata/undelete/` divides it. */
import type { Config } from "../config.ts";

type Settings = Pick<Config, "getNumber">;

/**
 * The number of survey intervals until a deletion is rewritten. It is found at the next survey, is due at a later one, and then the rewrite
 * takes time.
 */
export const INTERVALS_TO_REWRITE = 2;
/**
 * The number of survey intervals after a hidden fork expires. The end of the fork is found at the next survey too, and a restart in between
 * costs another one.
 */
const INTERVALS_AFTER_EXPIRY = 2 * INTERVALS_TO_REWRITE;

export const getSurveysMs = (config: Settings, intervals: number): number => intervals * Math.max(0, config.getNumber("merge.interval.ms"));

/** Returns the time from the expiry of a hidden fork until its records are removed from the bucket. */
export function getRemovalAfterExpiryMs(config: Settings): number {
  return config.getNumber("replaced.object.retention.ms") + getSurveysMs(config, INTERVALS_AFTER_EXPIRY);
}

/** Returns the smallest `deleted.records.removal.ms` that does not shorten the time for undeleting a topic. */
export function getNeededRemovalMs(config: Settings): number {
  const undeleteMs = config.getNumber("deleted.topic.retention.ms");
  return undeleteMs === 0 ? 0 : Math.min(undeleteMs + getRemovalAfterExpiryMs(config), Number.MAX_SAFE_INTEGER);
}

/** Returns how long a deleted topic can be undeleted. 0 means that nothing is kept. */
export function getUndeleteMs(config: Settings): number {
  const [removalMs, wantedMs] = [config.getNumber("deleted.records.removal.ms"), config.getNumber("deleted.topic.retention.ms")];
  return removalMs >= getNeededRemovalMs(config) ? wantedMs : Math.max(0, removalMs - getRemovalAfterExpiryMs(config));
}

/** The warning has no names if the settings are consistent. */
export function warnOfShortUndelete(config: Settings) {
  const undeleteMs = getUndeleteMs(config);
  const result = undeleteMs === 0 ? "deleted topics cannot be undeleted" : `deleted topics can be undeleted for only ${undeleteMs} ms`;
  const remedy = `raise it to ${getNeededRemovalMs(config)}, or lower one of the other settings`;
  const names = ["deleted.records.removal.ms", "deleted.topic.retention.ms", "replaced.object.retention.ms"];
  return {
    message: `${result}, because deleted.records.removal.ms leaves too little time: ${remedy}`,
    names: undeleteMs < config.getNumber("deleted.topic.retention.ms") ? names : [],
  };
}
