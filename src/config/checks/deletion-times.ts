/**
 * Relates `deleted.records.removal.ms`, the time within which deleted records must leave the bucket, to the times for which they can still
 * be restored. `metadata/undelete/` applies the resulting times.
 */
import type { Config } from "../config.ts";

type Settings = Pick<Config, "getNumber">;

/**
 * How many merge intervals (`merge.interval.ms`) it takes until an object with deleted records has been rewritten without them. The next
 * merge check finds the deletion. A later check starts the rewrite, which takes time too.
 */
export const INTERVALS_TO_REWRITE = 2;
/**
 * How many merge intervals (`merge.interval.ms`) it takes to rewrite the objects of a deleted topic without its records. They count from
 * the end of the topic's undelete period. It is twice `INTERVALS_TO_REWRITE`, because that end is noticed only at the next periodic merge
 * check, and a restart in between costs another interval.
 */
const INTERVALS_AFTER_EXPIRY = 2 * INTERVALS_TO_REWRITE;

export const getSurveysMs = (config: Settings, intervals: number): number => intervals * Math.max(0, config.getNumber("merge.interval.ms"));

/** Returns the time from the end of a deleted topic's undelete period until its records are removed from the bucket. */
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

/**
 * Returns a warning that `deleted.records.removal.ms` shortens the time in which a topic can be undeleted. If that time is not shortened,
 * the warning's `names` are empty, and the caller drops it.
 */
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
