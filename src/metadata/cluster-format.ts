/**
 * The cluster format is a level that says which of Weir's features the cluster may store. It plays the role of Kafka's `metadata.version`.
 *
 * The metadata log stores the level as the feature `weir.format`, which counts as 1 when it is absent. The record `cluster-format` sets the
 * level. A release refuses to read the log if it does not know that record or that level.
 *
 * A new cluster begins at the newest level, and an old one is migrated at its start (decision 0091). So only code that reads old logs,
 * backups or unmigrated buckets meets a level below `SERVED_FORMAT`.
 */

import { UnknownRecord } from "./records.ts";

export const FORMAT_FEATURE = "weir.format";
export const FIRST_FORMAT = 1;
/** The lowest level at which this release registers a broker. A cluster below it is migrated first. */
export const SERVED_FORMAT = 19;

/**
 * The level from which a cluster can store each of these things. A level up to `SERVED_FORMAT` is listed only if a reader of old data needs
 * it. The others added no record type. Features that are new in the same release share one level.
 */
export const FORMAT_LEVELS = {
  /** Several brokers. It adds the record types 18 to 21, and the details of each broker's process (`member`) in snapshots. */
  members: 2,
  /** The merging of objects, log compaction and forks of topics. It adds the record types 22 to 25. */
  merging: 4,
  /** Log compaction that can be undone, and that may remove the markers of aborted transactions. It adds the record types 26 to 28. */
  uncleaned: 5,
  /** Remote WAL replicas and failover between machines. It adds the record types 29 to 34. */
  sides: 6,
  /** Temporary objects under `parcels/` in the bucket, which carry records between zones. */
  zones: 8,
  /** Metadata pages with their settled counts, and deleted topics that are kept. It adds the record types from 35 on. */
  pages: 11,
  /** Relays that stand for one broker. It adds no record type, but all brokers must give clients the same addresses. */
  relays: 20,
  /** Shares of topics that are outside all tenants. It adds no record type, but all brokers must give such an ACL the same effect. */
  outsideShares: 20,
} as const;
export type FormatFeature = keyof typeof FORMAT_LEVELS;
export const NEWEST_FORMAT = Math.max(SERVED_FORMAT, ...Object.values(FORMAT_LEVELS));

/** For the cluster's metadata, this is the level in use. For a broker, it is the newest level that its release can read. */
interface FormatSource {
  readonly formatLevel: number;
}

/** Whether a cluster must be migrated before this release may write to it. A new cluster, whose log is empty, has no level yet. */
export function needsMigration({ formatLevel, slot }: FormatSource & { readonly slot: number }): boolean {
  return slot > 0 && formatLevel < SERVED_FORMAT;
}

export function allows({ formatLevel }: FormatSource, feature: FormatFeature): boolean {
  return formatLevel >= FORMAT_LEVELS[feature];
}

export function formatLevelOf(features: ReadonlyMap<string, number>): number {
  return features.get(FORMAT_FEATURE) ?? FIRST_FORMAT;
}

/** Throws UnknownRecord if the cluster format is newer than this release can read. */
export function refuseNewerFormat(level: number): void {
  if (level > NEWEST_FORMAT) throw new UnknownRecord(`cluster format ${level}; this release reads up to ${NEWEST_FORMAT}`);
}

/** Returns whether a feature is Weir's own, such as `weir.format`, and not one of Kafka's. */
export function isOwnFeature(name: string): boolean {
  return name.startsWith("weir.");
}
