/**
 * The cluster format is a level that says which of Weir's features the cluster may store. It plays the role of Kafka's `metadata.version`.
 *
 * The metadata log stores the level as the feature `weir.format`, which counts as 1 when it is absent. The record `cluster-format` sets the
 * level. A release refuses to read the log if it does not know that record or that level. For example, a release that reads up to level 16
 * cannot start in a cluster at level 17.
 *
 * A new cluster begins at the newest level. In an older cluster, the level rises when a second node id registers, when the first ACL is
 * created, or when an operator raises it. Until then, a cluster with one broker can go back to an earlier release.
 */

import { TOPIC_SETTINGS } from "../config/topic-settings.ts";
import { isPlainS3 } from "../objectstore/kinds/plain-s3.ts";
import { UnknownRecord } from "./records.ts";

export const FORMAT_FEATURE = "weir.format";
export const FIRST_FORMAT = 1;

/** For each feature, the lowest cluster format that allows it. New features share one level (`cluster/releases.ts`). */
export const FORMAT_LEVELS = {
  /** This level allows several brokers. It adds the record types 18 to 21, and the entity `member` in snapshots. */
  members: 2,
  /** This level allows ACLs, which an older release would not check. */
  acls: 3,
  /** This level allows merged objects, log compaction and forks (clones of topics). It adds the record types 22 to 25. */
  merging: 4,
  /**
   * This level allows log compaction to be undone, and adds the record types 26 to 28. An older release would also report aborted
   * transactions to consumers after compaction has removed their markers.
   */
  uncleaned: 5,
  /** This level allows remote WAL replicas and failover between machines. It adds the record types 29 to 34. */
  sides: 6,
  /**
   * This level allows brokers to be cordoned and partitions to be pinned, which an older release would ignore. Balancing by load needs
   * both.
   */
  balance: 7,
  /** This level allows records to be relayed between zones through `parcels/` objects, and it allows the zone settings of topics. */
  zones: 8,
  /** This level allows `__share_group_state` and the records of share groups and streams groups, which an older release would drop. */
  queues: 9,
  /** This level allows Weir's own `_schemas` topic and topics that require schemas. An older release would protect neither. */
  registry: 10,
  /**
   * This level allows the list of old objects to move from memory into the bucket (pages), and deleted topics to be kept for undeletion. It
   * adds the record types from 35 on. An older release would take the objects that a page lists for orphans, and delete them.
   */
  pages: 11,
  /**
   * This level allows relay objects (parcels) in the buckets of `zone.buckets`. An older release could not read references to those
   * objects, and would not clean up those buckets.
   */
  zoneParcels: 12,
  /**
   * This format level allows cluster links. An older release would let producers write to mirrored topics. It would also not expect a
   * stored batch to account for a gap in the offsets before it.
   */
  links: 13,
  /** This level allows Iceberg tables. An older release would not maintain them, and would delete records that a table still lacks. */
  tables: 14,
  /**
   * This level allows WAL replicas and relay objects in a kind of bucket that an older release cannot open. Such a release could neither
   * recover those WALs nor read those objects.
   */
  clouds: 15,
  /**
   * This level allows tenants, and ACLs for groups of users. An older release would not confine users to their tenant, and would ignore a
   * DENY rule for a group.
   */
  tenants: 16,
  /**
   * This level lets a table name the schema subject for records without a schema id. An older release would write their rows without the
   * schema's columns.
   */
  tableSchemas: 16,
  /** This level allows topics that validate values against their schemas. An older release would store any value. */
  schemaCheck: 16,
  /**
   * This level lets a tenant share topics with another tenant. An older release would reject the other tenant's consumers, and would
   * translate the topics' names wrongly.
   */
  sharedTopics: 17,
  /** This level allows a tenant's identity groups, OAuth clients, connection limit and deletion. An older release would ignore them all. */
  tenantLogins: 17,
  /**
   * This level allows a single topic to be restored from a backup. An older release would let clients use the topic before it is complete.
   */
  topicRestores: 17,
  /** This level allows a cluster link into a tenant. An older release would copy the source's topics without the tenant's prefix. */
  tenantLinks: 17,
} as const;
export type FormatFeature = keyof typeof FORMAT_LEVELS;
export const NEWEST_FORMAT = Math.max(...Object.values(FORMAT_LEVELS));

/**
 * Anything that has a version of the metadata format. A metadata image has the version that the cluster uses, and a broker has the newest
 * version that its release can read.
 */
export interface FormatSource {
  readonly formatLevel: number;
}

export function allows({ formatLevel }: FormatSource, feature: FormatFeature): boolean {
  return formatLevel >= FORMAT_LEVELS[feature];
}

/**
 * Returns whether the cluster's metadata format is new enough for this kind of bucket. Anything but plain S3 needs a newer format. `store`
 * has the syntax of `object.store`, and "" means the cluster's own bucket.
 */
export function allowsBucket(source: FormatSource, store: string): boolean {
  return store === "" || isPlainS3(store) || allows(source, "clouds");
}

export function formatUpgradeCommand(level: number): string {
  return `weir features upgrade ${FORMAT_FEATURE}=${level}`;
}

/**
 * Returns the error message for a feature that the cluster format does not allow yet. `subject` is a singular noun phrase that begins the
 * message, such as "A share group".
 */
export function describeFormatNeed(feature: FormatFeature, subject: string): string {
  const level = FORMAT_LEVELS[feature];
  return `${subject} needs cluster format ${level}. Run \`${formatUpgradeCommand(level)}\`.`;
}

export function formatLevelOf(features: ReadonlyMap<string, number>): number {
  return features.get(FORMAT_FEATURE) ?? FIRST_FORMAT;
}

/** Throws UnknownRecord if the cluster format is newer than this release can read. */
export function refuseNewerFormat(level: number): void {
  if (level > NEWEST_FORMAT) throw new UnknownRecord(`cluster format ${level}; this release reads up to ${NEWEST_FORMAT}`);
}

/**
 * Returns an error message if a topic setting needs a newer metadata format than the cluster has. A broker of an earlier release would not
 * obey such a setting, and would refuse every further change of the topic's settings.
 */
export function findTopicFormatError(source: FormatSource, configs: ReadonlyMap<string, string>): string | undefined {
  for (const { name, format } of TOPIC_SETTINGS) {
    // The compiler fails here if the `format` of a topic setting is not a key of FORMAT_LEVELS.
    if (format !== "any" && configs.has(name) && !allows(source, format)) return describeFormatNeed(format, name);
  }
  return undefined;
}

/** Returns whether a feature is Weir's own, such as `weir.format`, and not one of Kafka's. */
export function isOwnFeature(name: string): boolean {
  return name.startsWith("weir.");
}
