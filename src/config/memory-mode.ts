/**
 * The defaults that `--memory` changes, besides keeping the WAL and the objects in memory. Such a broker serves tests, so it lets clients
 * wait less and frees deleted data within seconds.
 */
import type { Config } from "./config.ts";
import type { SettingName } from "./settings.ts";
import type { GivenValue } from "./sources/sources.ts";

export const MEMORY_SOURCE = "--memory";

export const isMemoryMode = (config: Pick<Config, "listSources">): boolean => config.listSources().get("object.store") === MEMORY_SOURCE;

export interface MemoryDefault {
  readonly key: SettingName;
  readonly value: string;
  /**
   * The name of the setting that holds the minimum for `key`. If the user has set that minimum, `value` might be below it, so `key` keeps
   * Kafka's default.
   */
  readonly least?: SettingName;
}

export const MEMORY_DEFAULTS: readonly MemoryDefault[] = [
  { key: "group.initial.rebalance.delay.ms", value: "0" },
  { key: "group.streams.initial.rebalance.delay.ms", value: "0" },
  // Shorten the heartbeat and assignment intervals, because a member of these groups learns of a new assignment only with its next
  // heartbeat.
  ...(["consumer", "share", "streams"] as const).flatMap((type): readonly MemoryDefault[] => [
    { key: `group.${type}.assignment.interval.ms`, value: "0", least: `group.${type}.min.assignment.interval.ms` },
    { key: `group.${type}.heartbeat.interval.ms`, value: "500", least: `group.${type}.min.heartbeat.interval.ms` },
    { key: `group.${type}.min.heartbeat.interval.ms`, value: "500" },
  ]),
  // Merge segment objects often, to free memory. One live record, such as a consumer's committed offset, keeps a whole object of deleted
  // records in memory until a merge has copied that record.
  { key: "merge.interval.ms", value: "15000" },
];

/** Returns the defaults for the settings that `given` does not set. */
export function listMemoryDefaults(given: readonly GivenValue[]): readonly GivenValue[] {
  const keys = new Set<string | undefined>(given.map(({ key }) => key));
  const open = MEMORY_DEFAULTS.filter(({ key, least }) => !keys.has(key) && !keys.has(least));
  return open.map(({ key, value }) => ({ key, shownKey: key, value, source: MEMORY_SOURCE }));
}

/**
 * Returns how long an object is kept after a merge has replaced it. Such objects are kept for restoring a cluster from its bucket. With
 * `--memory` the default is 0, because no other process can read a bucket in memory. Objects that log compaction has replaced still follow
 * the setting, so `weir topic restore-uncleaned` works.
 */
export function getReplacedObjectRetentionMs(config: Pick<Config, "listSources" | "isSet" | "getNumber">): number {
  return isMemoryMode(config) && !config.isSet("replaced.object.retention.ms") ? 0 : config.getNumber("replaced.object.retention.ms");
}

/**
 * With `--memory`, the maximum number of deleted topics, partitions and bytes that are kept for `weir topic undelete`. The bytes are those
 * of the objects that the deleted topics refer to.
 */
export const MEMORY_UNDELETE_LIMITS = { topics: 1_000, partitions: 10_000, bytes: 128 * 1024 ** 2 } as const;

const { topics, partitions, bytes } = MEMORY_UNDELETE_LIMITS;

/** A sentence that describes `MEMORY_UNDELETE_LIMITS`, for the log and for errors. */
export const MEMORY_UNDELETE_RULE = `With --memory, the oldest deleted topics are purged above ${topics} topics, ${partitions} partitions or ${bytes / 1024 ** 2} MiB.`;

/**
 * With `--memory`, the delay before an object that is no longer referenced is deleted, so that reads that have just begun can finish. It is
 * short because a read from memory does not wait for a network.
 */
export const MEMORY_GARBAGE_GRACE_MS = 2_000;
